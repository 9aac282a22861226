// Resolves a user's reference (an ID, a name or a unique ID prefix) to one object.

import { SwarmError, invalid } from "../../../proto/base/errors.ts";

export interface Named {
  readonly id: string;
}

export interface Candidates<T extends Named> {
  /** The object type in messages, such as "service" or "node". */
  readonly noun: string;
  readonly byId: (id: string) => T | undefined;
  readonly byName: (name: string) => readonly T[];
  readonly all: () => Iterable<T>;
}

const REF_LENGTH_MAX = 256;
/** Maximum matches listed for an ambiguous reference. */
const SHOWN_MAX = 5;

/** Throws NotFound ("service web not found") or InvalidArgument ("service ab is ambiguous (2 matches found)"). */
export function resolve<T extends Named>(ref: string, candidates: Candidates<T>): T {
  const { noun } = candidates;
  if (ref === "") throw invalid(`a ${noun} name, ID or ID prefix is required`);
  if (ref.length > REF_LENGTH_MAX) throw notFound(noun, `${ref.slice(0, 80)}...`);
  const exact = candidates.byId(ref);
  if (exact !== undefined) return exact;
  const named = candidates.byName(ref);
  const found = named.length > 0 ? named : [...candidates.all()].filter((object) => object.id.startsWith(ref));
  if (found.length > 1)
    throw invalid(
      `${noun} ${ref} is ambiguous (${found.length} matches found): use the ID of the one you mean (${idsOf(found)})`,
    );
  const [only] = found;
  if (only === undefined) throw notFound(noun, ref);
  return only;
}

function idsOf(found: readonly Named[]): string {
  const shown = found.slice(0, SHOWN_MAX).map(({ id }) => id);
  return [...shown, ...(found.length > shown.length ? ["..."] : [])].join(", ");
}

export function notFound(noun: string, ref: string): SwarmError {
  return new SwarmError("NotFound", `${noun} ${ref} not found`);
}
