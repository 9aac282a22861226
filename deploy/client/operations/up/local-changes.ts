// Notes that a local directory differs from what filled its volume, because `up` does not send it again.

import { shellWord } from "../../../../proto/base/shell.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import type { DirectoryVolume } from "../../../../proto/gen/volumes.ts";
import { directoryKey } from "../../../../proto/model/volume/project-volumes.ts";
import { locationOf } from "../../../docker/compose/location.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import type { LocalSource } from "../../../docker/compose/up/binds.ts";
import type { LocalPaths } from "./local-paths.ts";

interface Directory {
  readonly source: LocalSource;
  readonly volume: DirectoryVolume;
  /** Those of the deployed services. */
  readonly mounts: readonly Mount[];
}

/** The model has volume mounts in place of its binds. */
export async function noteLocalChanges(
  { mounts, source, volume }: Directory,
  { local, model, notes }: StackScope & { readonly local: LocalPaths },
): Promise<void> {
  const { at, path } = source;
  if (local.inspect(path).kind === "missing") return;
  const scanned = await local.peek(source).catch((error: unknown) => {
    if (!isSwarmError(error, "InvalidArgument", "NotFound")) throw error;
    return undefined;
  });
  if (scanned?.content === volume.content) return;
  // An empty directory counts too: a new owner or mode is the usual fix for a container that cannot write.
  const changes = scanned?.entries === 1 ? "the empty local directory's owner and mode" : "the local changes";
  const state = scanned ? `lacks ${changes}` : "the local directory is too large to compare, or unreadable";
  const command = `tsswarm up --replace ${shellWord(path)}`;
  notes.add(
    at,
    asWarning(
      "local-edits-not-sent",
      `the cluster's copy of ${path} is in use, and ${state}: to discard it for the local directory, run "${command}"`,
    ),
  );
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
