// Describes a service that would write to another one's data, and recognizes one that is probably the other, renamed.

import { Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import type { ReadTx } from "../../store/tx.ts";
import { type Overlap, type Write, dataTitle, overlapsOf, without, writesOf } from "../../volumes/shared-data.ts";

/** Unrelated programs often mount a host directory at the same path, so a bind mount needs the same image. */
export function looksRenamed({ ours, theirs }: Overlap): boolean {
  if (repositoryOf(ours) === repositoryOf(theirs)) return true;
  return ours.mount.type !== Mount_Type.BIND && ours.mount.target === theirs.mount.target;
}

function repositoryOf({ spec }: Write): string {
  return spec.task.container.image.replace(/(:[^/@]*)?(@.*)?$/, "");
}

export function secondWriterText({ ours, theirs }: Overlap): string {
  return `service ${theirs.spec.name} also writes to ${dataTitle(ours)}, and two writers can corrupt the data`;
}

/** Docker's CLI creates a stack's services one by one, so a rename cannot be told from sharing, and is not rejected. */
export function renameWarnings(
  view: ReadTx,
  { before, spec }: { readonly before?: NormalizedServiceSpec; readonly spec: NormalizedServiceSpec },
): readonly string[] {
  const stack = spec.labels[STACK_LABEL];
  const ours = stack === undefined ? [] : without(writesOf(spec), writesOf(before));
  if (ours.length === 0) return [];
  const theirs = view.services
    .all()
    .filter((other) => !other.pendingDelete && other.spec.name !== spec.name)
    .flatMap((other) => (other.spec.labels[STACK_LABEL] === stack ? writesOf(other.spec) : []));
  const overlap = overlapsOf(view, { ours, theirs }).find(looksRenamed);
  return overlap === undefined ? [] : [`${secondWriterText(overlap)}: remove it if ${spec.name} replaces it`];
}
