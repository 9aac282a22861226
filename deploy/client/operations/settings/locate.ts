// Finds a stack's remembered files in this checkout. Another user may have stored their names, so none may lead out of it.

import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { preconditionError } from "../../../../proto/base/errors.ts";
import type { StackSettings } from "../../../../proto/gen/stack-projects.ts";
import { STREAM_FILE } from "../../../../proto/model/service/stack-settings.ts";
import { subpathOf } from "../../../docker/compose/up/layout.ts";
import { findWorkTree } from "../../git.ts";

/**
 * The directory of the stack's first file, if it is in this work tree, and around or inside `here`. A project beside
 * `here` is another one, whose files the user did not mean to send.
 */
export async function rememberedDirectory({ directory }: StackSettings, here: string): Promise<string | undefined> {
  const workTree = await findWorkTree(here);
  if (workTree === undefined || directory === undefined) return undefined;
  const path = resolve(workTree, directory);
  if (!existsSync(path) || !isInside({ parent: workTree, path })) return undefined;
  return isInside({ parent: here, path }) || isInside({ parent: path, path: here }) ? path : undefined;
}

/** `flag` is the one that names such files. Throws FailedPrecondition for a file that is missing or outside. */
export function locateFiles(
  names: readonly string[],
  { directory, flag, stack }: Readonly<Record<"directory" | "flag" | "stack", string>>,
): readonly string[] {
  return names.map((name) => {
    const fail = (what: string, fix = ""): never => {
      throw preconditionError(
        `stack ${stack} was deployed with ${what}: ${fix}name the files with ${flag}, or add --reset to use this directory's defaults`,
      );
    };
    if (name === STREAM_FILE) fail("a file that was piped or pasted");
    const path = resolve(directory, name);
    const outside = `${name}, which is outside the project`;
    if (subpathOf({ parent: directory, path }) === undefined) fail(outside);
    if (!existsSync(path) || !statSync(path).isFile()) fail(`${name}, which ${directory} lacks`, "restore it, ");
    // A Compose file may read everything in its own directory.
    if (![path, dirname(path)].every((each) => isInside({ parent: directory, path: each }))) fail(outside);
    return path;
  });
}

function isInside({ parent, path }: Readonly<Record<"parent" | "path", string>>): boolean {
  return subpathOf({ parent: realpathSync.native(parent), path: realpathSync.native(path) }) !== undefined;
}
