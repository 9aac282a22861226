// `tsswarm cp`: copies files between a service, task or container and the host, or a tar archive on stdin or stdout.

import { existsSync, lstatSync, mkdirSync, realpathSync } from "node:fs";
import { dirname, posix, resolve } from "node:path";
import type { Command } from "commander";
import { invalid, isSwarmError, notFound } from "../../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import { type Context, inform, writeAll } from "../../context.ts";
import { linuxPath } from "../../../client/host-files.ts";
import { pack } from "../../../client/pack.ts";
import { type RemoteFiles, findFiles } from "../../../client/operations/task/files.ts";
import { type StackFlag, addStackFlag } from "../../stack/here.ts";
import { nameRequest } from "../../stack/names.ts";
import { releaseInput } from "../../terminal.ts";
import { type CopySide, denotesDirectory, inContainer, targetOf } from "./target.ts";

interface CopyFlags extends StackFlag {
  readonly archive?: boolean;
  readonly followLink?: boolean;
  readonly quiet?: boolean;
}

interface Copy extends CopyFlags {
  readonly container: string;
  readonly files: RemoteFiles;
  readonly inside: string;
  readonly outside: string;
  readonly counted: (archive: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>;
}

export function addCp(command: Command, context: Context): void {
  addStackFlag(command)
    .argument("<SRC>", "SERVICE:PATH, TASK:PATH, CONTAINER:PATH, a host path, or - to read a tar archive from STDIN")
    .argument("<DEST>", "SERVICE:PATH, TASK:PATH, CONTAINER:PATH, a host path, or - to write a tar archive to STDOUT")
    .option("-a, --archive", "Preserve file owners and groups")
    .option("-L, --follow-link", "Follow SRC if it is a symbolic link")
    .option("-q, --quiet", "Do not print the copied size")
    .action(async (from: string, to: string, flags: CopyFlags) => {
      const [source, target] = [inContainer(from), inContainer(to)];
      if (source !== null && target !== null) throw invalid("copying between containers is not supported");
      const [, container, inside = ""] = source ?? target ?? [];
      if (container === undefined) throw invalid("must specify at least one container source");
      if ([from, to, inside].includes("")) throw invalid("source and destination cannot be empty");
      const prefersContainer = command.parent?.name() === "container";
      const files = await findFiles(context, { ...nameRequest(context, container, flags), prefersContainer }, (task) =>
        inform(context, `Using only ${task}, one of several running tasks`),
      );
      let sizeBytes = 0;
      const counted: Copy["counted"] = async function* (archive) {
        for await (const piece of archive) {
          sizeBytes += piece.length;
          yield piece;
        }
      };
      const copy = { ...flags, container, files, inside, counted, outside: linuxPath(source === null ? from : to) };
      try {
        await (source === null ? copyIn : copyOut)(context, copy);
      } finally {
        if (from === "-") releaseInput(context);
      }
      if (flags.quiet !== true && to !== "-" && context.stdout.isTTY === true)
        inform(context, `Successfully copied ${printDecimalBytes(sizeBytes)} to ${to}`);
    });
}

async function copyOut(context: Context, copy: Copy): Promise<void> {
  const { container, inside, outside } = copy;
  const from = await containerSide(copy, copy.followLink ?? denotesDirectory(inside));
  if (from.kind === "absent") throw notFound(`Could not find the file ${inside} in container ${container}`);
  const { read } = copy.files;
  if (outside === "-") {
    for await (const piece of await read(copy.followLink === true ? from.path : inside))
      await writeAll(context.stdout, piece);
    return;
  }
  const to = hostSide(outside, true);
  if (to.kind === "other" && !isReplaceable(to.path))
    throw invalid(`invalid output path: "${outside}" must be a directory or a regular file`);
  const path = targetOf({ from, to });
  if (!existsSync(dirname(path))) throw invalid(`invalid output path: directory "${dirname(path)}" does not exist`);
  const hasTop = from.path !== "/";
  if (!hasTop) mkdirSync(path, { recursive: true });
  // Imported lazily, because it loads the native module, which no other command needs.
  const { unpack } = await import("./unpack.ts");
  await unpack(copy.counted(await read(from.path)), { path, hasTop, keepsOwners: copy.archive === true });
}

async function copyIn(context: Context, copy: Copy): Promise<void> {
  const { container, inside, outside } = copy;
  const to = await containerSide(copy, true);
  const put = (path: string, archive: AsyncIterable<Uint8Array>): Promise<void> =>
    copy.files.write({ path, archive: copy.counted(archive), keepOwners: copy.archive === true });
  if (outside === "-") {
    if (to.kind !== "folder") throw invalid(`destination "${container}:${inside}" must be a directory`);
    return put(to.path, context.stdin);
  }
  const from = hostSide(outside, copy.followLink ?? denotesDirectory(outside));
  if (from.kind === "absent") throw notFound(`${from.path}: no such file or directory`);
  const path = targetOf({ from, to });
  if (to.kind === "folder" && path === to.path) return put(path, pack({ path: from.path, name: "" }));
  return put(posix.dirname(path), pack({ path: from.path, name: posix.basename(path) }));
}

/** False for special files such as /dev/null. */
function isReplaceable(path: string): boolean {
  return lstatSync(path).isFile();
}

function hostSide(typed: string, follows: boolean): CopySide {
  const named = resolve(typed);
  const path = follows && existsSync(named) ? realpathSync(named) : named;
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return { typed, path, kind: "absent", isHost: true };
  return { typed, path, kind: found.isDirectory() ? "folder" : "other", isHost: true };
}

async function containerSide(copy: Copy, follows: boolean): Promise<CopySide> {
  const [typed, path] = [copy.inside, posix.resolve("/", copy.inside)];
  try {
    const { isDirectory, linkTarget } = await copy.files.stat(path);
    if (!follows || linkTarget === "") return { typed, path, kind: isDirectory ? "folder" : "other" };
    return {
      ...(await containerSide({ ...copy, inside: posix.resolve(posix.dirname(path), linkTarget) }, false)),
      typed,
    };
  } catch (error) {
    if (isSwarmError(error, "NotFound")) return { typed, path, kind: "absent" };
    throw error;
  }
}
