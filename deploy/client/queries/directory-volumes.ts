// Asks about the volumes that `tsswarm up` has created for a project's directories and writable files.

import { exhausted } from "../../../proto/base/errors.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import { DirectoryQuery, type ListDirectoryVolumesResponse } from "../../../proto/gen/volumes.ts";
import {
  type Conflicts,
  EDITS_BYTES_MAX,
  type Edits,
  type LastSent,
  type Present,
  type Restoration,
  type Survey,
  areEntries,
  packJson,
  unpackJson,
} from "../../../proto/rpc/sent-files.ts";
import type { OperationClient } from "../operation.ts";

export type DirectoryCopy = Readonly<Record<"nodeId" | "stack" | "volume", string>>;

/** Sorted by name. It includes volumes that no service uses, and those whose node is down. */
export async function directoryVolumes(client: OperationClient, stack: string): Promise<ListDirectoryVolumesResponse> {
  const control = await client.control();
  return control.listDirectoryVolumes({ ref: stack }, { signal: client.signal });
}

/** Throws Unavailable if the node does not answer, as do the following functions. */
export async function lastSentTo(client: OperationClient, copy: DirectoryCopy, content: string): Promise<LastSent> {
  return unpackJson<LastSent>(await ask(client, copy, { content }), ({ files = [] }) => areEntries(files));
}

export async function conflictsIn(client: OperationClient, copy: DirectoryCopy, list: Edits): Promise<Conflicts> {
  if (list.length === 0) return [];
  const edits = await packJson(list);
  if (edits.length > EDITS_BYTES_MAX) throw exhausted(`its ${list.length} changes are too many to compare`);
  return unpackJson<Conflicts>(await ask(client, copy, { edits }), (names) => names.every((name) => name[0] === "/"));
}

export async function presentIn(client: OperationClient, copy: DirectoryCopy, survey: Survey): Promise<Present> {
  const answer = await ask(client, copy, { edits: await packJson(survey) });
  return unpackJson<Present>(answer, (present) => present.every(([name]) => name[0] === "/"));
}

/** What the change that a rollback has given the mount would do. */
export async function restorationOf(client: OperationClient, copy: DirectoryCopy, mount: Mount): Promise<Restoration> {
  const answer = await ask(client, copy, { seed: mount.volumeSeed, restoresExcept: mount.filesChange?.restoresExcept });
  return unpackJson<Restoration>(answer, ({ conflicts, edited, missing }) =>
    [...conflicts, ...edited, ...missing].every((name) => name[0] === "/"),
  );
}

async function ask(
  client: OperationClient,
  { nodeId, stack, volume }: DirectoryCopy,
  question: Partial<DirectoryQuery>,
): Promise<Buffer> {
  const control = await client.control();
  const query = { ...DirectoryQuery.create(), ...question, volume };
  const pieces = await Array.fromAsync(control.compareDirectory({ stack, nodeId, query }, { signal: client.signal }));
  return Buffer.concat(pieces.map(({ data }) => data));
}
