// The cluster's copies of a directory, as their nodes describe them.

import { isSwarmError, unavailable } from "../../../../../proto/base/errors.ts";
import type { DirectoryVolume } from "../../../../../proto/gen/volumes.ts";
import { type FileList, innermost } from "../../../../../proto/model/volume/file-list.ts";
import { type Conflicts, type Edits, withEdits } from "../../../../../proto/rpc/sent-files.ts";
import type { OperationClient } from "../../../operation.ts";
import { type DirectoryCopy, conflictsIn, lastSentTo } from "../../../queries/directory-volumes.ts";
import { editsBetween } from "./local-edits.ts";

export interface Copy {
  readonly copy: DirectoryCopy;
  readonly content: string;
  /** As in Entry. */
  readonly gaps: ReadonlyMap<string, boolean>;
  /** Empty if it has no list. */
  readonly sent: FileList;
  /** As in LastSent. */
  readonly refusedAtMs?: number | undefined;
}

export interface Copies {
  /** These three describe the copy that got the latest change. */
  readonly content: string;
  readonly changedAtMs: number;
  /** Empty if its node does not know them, so that every file that differs is a conflict. */
  readonly sent: FileList;
  /** The latest comes first. */
  readonly all: readonly Copy[];
  /** When the earliest copy that has other content got its last change. Infinity if all are alike. */
  readonly laggingAtMs: number;
  /** The names among these edits of `sent` that a service has changed in any copy. */
  conflictsWith(edits: Edits): Promise<Conflicts>;
}

interface Request {
  readonly stack: string;
  readonly volume: DirectoryVolume;
  /** With this content, `sent` is not downloaded. */
  readonly unchanged?: string;
}

/** Leaves out the copies whose nodes do not answer, which check for conflicts themselves. Throws Unavailable if none does. */
export async function copiesOf(client: OperationClient, { stack, unchanged = "-", volume }: Request): Promise<Copies> {
  let failure = unavailable("the managers need an upgrade to compare files");
  const ask = async (nodeId: string) => {
    const copy: DirectoryCopy = { stack, nodeId, volume: volume.name };
    try {
      const { files, ...state } = await lastSentTo(client, copy, unchanged);
      const sent = new Map(files);
      // A volume that began empty needs no list.
      const gaps = new Map(files === undefined ? [["/", state.content !== ""]] : sent.get("/")?.gaps);
      return [{ ...state, copy, gaps, sent }];
    } catch (error) {
      if (!isSwarmError(error, "Unavailable")) throw error;
      failure = error;
      return [];
    }
  };
  const all = (await Promise.all(volume.nodeIds.map(ask))).flat();
  const [latest] = all.sort((a, b) => b.changedAtMs - a.changedAtMs);
  if (latest === undefined) throw failure;
  return {
    ...latest,
    all,
    laggingAtMs: Math.min(
      ...all.flatMap(({ changedAtMs, content }) => (content === latest.content ? [] : changedAtMs)),
    ),
    async conflictsWith(edits) {
      if (edits.length === 0 && all.length === 1) return [];
      const to = withEdits(latest.sent, edits);
      const each = all.map(({ copy, sent: from }) => conflictsIn(client, copy, editsBetween({ from, to })));
      return [...new Set((await Promise.all(each)).flat())];
    },
  };
}

/** Whether a copy may have got a file with this name that its list lacks. */
export function mayBeUnlisted({ all }: Copies, name: string): boolean {
  return all.some(({ gaps }) => innermost(name, gaps) === true);
}
