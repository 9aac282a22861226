// Reads the files that a stack was deployed from, and how the running stack differs from them.

import { type StackDifference, StoredSource } from "../../../../proto/gen/stack-versions.ts";
import { OMISSION_TEXTS } from "../../../../proto/model/service/stack-versions.ts";
import { type ValueOptions, shownDifferences } from "../../../../proto/model/service/hidden-values.ts";
import type { OperationClient } from "../../operation.ts";
import { type OutcomeText, outcomeText } from "../../queries/releases.ts";

export interface DeployedVersion {
  readonly number: number;
  readonly author: string;
  readonly atMs: number;
  readonly outcome: OutcomeText;
  /** It is the last deploy that completed. */
  readonly isCurrent: boolean;
  /** Why its files are not stored. */
  readonly missing: string | undefined;
}

export interface StackVersions {
  /** Newest first. */
  readonly versions: readonly DeployedVersion[];
  /** From the current version. Empty while a deploy is in progress. */
  readonly differences: readonly StackDifference[];
  /** That of the requested version, which by default is the current one. It has no values of variables. */
  readonly source: StoredSource | undefined;
}

const CHANGES: Readonly<Record<string, string>> = { added: "is not in the file", removed: "was removed" };

/** For admins and the stack's deployers. Throws NotFound for an unknown `version`. */
export async function stackVersions(
  client: Pick<OperationClient, "control" | "signal">,
  { name, showValues, version = 0 }: ValueOptions & { readonly name: string; readonly version?: number | undefined },
): Promise<StackVersions> {
  const control = await client.control();
  const { current, differences, source, versions } = await control.getStackVersions(
    { stack: name, number: version },
    { signal: client.signal },
  );
  return {
    versions: versions.map(({ author, meta, number, omission, outcome }) => ({
      number,
      author,
      atMs: meta?.createdAtMs ?? 0,
      outcome: outcomeText(outcome),
      isCurrent: number === current,
      missing: OMISSION_TEXTS[omission],
    })),
    differences: differences.map((each) => ({ ...each, lines: shownDifferences(each.lines, { showValues }) })),
    source: source.length === 0 ? undefined : { ...StoredSource.decode(source), rendering: undefined },
  };
}

export function differenceLines({ change, kind, lines, name }: StackDifference): readonly string[] {
  return [`${kind} ${name} ${CHANGES[change] ?? "was changed"}`, ...lines.map((line) => `  ${line}`)];
}
