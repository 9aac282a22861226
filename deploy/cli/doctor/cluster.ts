// `tsswarm doctor --cluster`.

import { errorText, hasReason, invalid } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { count } from "../../../proto/base/text.ts";
import { type Risk, Risk_Severity } from "../../../proto/gen/readiness.ts";
import { CHECK_CLUSTER_TIMEOUT_MS, SEVERITY_NAMES } from "../../../proto/model/monitoring/risk.ts";
import { checkCluster } from "../../client/queries/readiness.ts";
import { type Context, print } from "../context.ts";
import { type Columns, printList } from "../format/list.ts";

export interface ClusterOptions {
  readonly accept?: readonly string[];
  readonly unaccept?: readonly string[];
  readonly accepted?: boolean;
  readonly format?: string;
}

const ACCEPTED_COLUMNS: Columns = [
  ["ID", "ID"],
  ["ACCEPTED", "AcceptedAt"],
];

export async function doctorCluster(context: Context, options: ClusterOptions): Promise<void> {
  const ids = options.accept ?? options.unaccept;
  if (ids !== undefined) return accept(context, ids, options.unaccept !== undefined);
  if (options.accepted === true) return listAccepted(context, options);
  if ((options.format ?? "json") !== "json") throw invalid('invalid --format: the only format is "json"');
  const risks = await findRisks(context);
  const open = risks.filter(({ accepted }) => !accepted);
  if (options.format === "json")
    print(context, JSON.stringify(risks.map((risk) => ({ ...risk, severity: SEVERITY_NAMES[risk.severity] }))));
  else {
    printRisks(context, open);
    const others = risks.length > open.length ? `, apart from ${risks.length - open.length} accepted` : "";
    print(context, `${open.length === 0 ? "No risks" : `\n${count(open.length, "risk")}`} found${others}.`);
  }
  if (open.length > 0) context.exit(1);
}

function printRisks(context: Context, risks: readonly Risk[]): void {
  for (const { detail, id, remedy, severity } of risks) {
    print(context, sanitizeLine(`${SEVERITY_NAMES[severity].toUpperCase().padEnd(7)}  ${id}: ${detail}`));
    print(context, sanitizeLine(`         Remedy: ${remedy}`));
  }
}

async function findRisks(context: Context): Promise<readonly Risk[]> {
  try {
    return (await checkCluster(context)).risks;
  } catch (error) {
    if (!hasReason(error, "no-leader")) throw error;
    const remedy = 'restore the quorum first, because nothing else was checked; "tsswarm doctor" still checks a host';
    return [{ id: "no-quorum", severity: Risk_Severity.ERROR, detail: errorText(error), remedy, accepted: false }];
  }
}

async function accept(context: Context, ids: readonly string[], undo: boolean): Promise<void> {
  const control = await context.control();
  await control.acceptRisk({ ids, undo }, { signal: context.signal, timeoutMs: CHECK_CLUSTER_TIMEOUT_MS });
  for (const id of ids) print(context, `Risk ${id} is ${undo ? "no longer " : ""}accepted.`);
}

async function listAccepted(context: Context, options: ClusterOptions): Promise<void> {
  const control = await context.control();
  const { accepted } = await control.checkCluster({ acceptedOnly: true }, { signal: context.signal });
  const rows = accepted.map(({ acceptedAtMs, id }) => ({ ID: id, AcceptedAt: new Date(acceptedAtMs).toISOString() }));
  printList(context, { rows, columns: ACCEPTED_COLUMNS, id: "ID" }, options);
}
