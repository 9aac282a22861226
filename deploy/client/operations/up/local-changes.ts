// Rejects a local directory that differs from what filled its volume, because `up` does not send it again. The user
// chooses a side with `--keep` or `--replace`.

import { shellWord } from "../../../../proto/base/shell.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import type { DirectoryVolume } from "../../../../proto/gen/volumes.ts";
import { directoryKey } from "../../../../proto/model/volume/project-volumes.ts";
import { locationOf } from "../../../docker/compose/location.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import type { LocalSource } from "../../../docker/compose/up/binds.ts";
import { hasFiles } from "../stack/has-files.ts";
import type { LocalPaths } from "./local-paths.ts";
import { writtenInside } from "./replace.ts";

/** Its model has volume mounts in place of its binds. */
type Scope = StackScope & { readonly local: LocalPaths };

interface Directory {
  readonly source: LocalSource;
  readonly volume: DirectoryVolume;
  /** Those of the deployed services. */
  readonly mounts: readonly Mount[];
}

/** A directory without files is no edit, because that is how a fresh clone has one that only holds data. */
export async function checkDirectoryUnedited({ source, volume }: Directory, scope: Scope): Promise<void> {
  const { local, model, notes, obstacles } = scope;
  const { at, path } = source;
  const { kind, real } = local.inspect(path);
  if (kind === "missing") return;
  const scanned = await local.peek(source).catch((error: unknown) => {
    if (!isSwarmError(error, "InvalidArgument", "NotFound")) throw error;
    return undefined;
  });
  if (scanned?.content === volume.content) return;
  if (!hasFiles(real)) {
    const text = `${path} has no local files, so volume ${volume.name} keeps its own, and its owner and mode`;
    notes.add(at, asWarning("data-in-volume", text));
    return;
  }
  const word = shellWord(path);
  const state = scanned
    ? "has local changes that"
    : "is too large to compare or unreadable, so it may have changes that";
  const inner = writtenInside(path, model);
  const deleted = inner.length > 0 ? `including ${inner.join(", ")}` : "such as a database or uploads";
  obstacles.add(
    at,
    `${path} ${state} volume ${volume.name} lacks: to deploy without them, add --keep ${word}, and send single files ` +
      `with "tsswarm cp"; --replace ${word} sends them, but deletes all that the services have written there, ${deleted}`,
  );
}

/** For a directory that `--keep` names. */
export function noteKeptDirectory({ mounts, source, volume }: Directory, { local, model, notes }: Scope): void {
  const { at, path } = source;
  notes.add(at, asWarning("local-edits-not-sent", `the cluster's copy of ${path} stays in use, without local changes`));
  const known = new Set(mounts.filter((each) => each.source === volume.name).map((each) => each.volumeSubpath));
  for (const mount of Object.values(model.services ?? {}).flatMap(({ volumes = [] }) => volumes)) {
    const { subpath = "" } = mount.volume ?? {};
    if (mount.source !== directoryKey(path) || subpath === "" || known.has(subpath)) continue;
    if (local.inspect(`${path}/${subpath}`).kind !== "missing")
      notes.add(
        locationOf(mount),
        asWarning(
          "local-edits-not-sent",
          `${path}/${subpath} comes from the cluster's copy of ${path}: if it is new, move it out of ${path} so that it is sent`,
        ),
      );
  }
}
