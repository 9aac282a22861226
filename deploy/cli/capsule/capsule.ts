// `tsswarm capsule`: shows the records that nodes retain of exited tasks.

import type { Command } from "commander";
import { invalid, notFound } from "../../../proto/base/errors.ts";
import { ago } from "../../../proto/base/units.ts";
import { labeled } from "../../../proto/base/warning.ts";
import type { CapsulesRequest, NodeCapsule } from "../../../proto/gen/control.ts";
import { type Context, warn } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP, filterOption, filtersOf } from "../options.ts";
import { capsuleJson, prettyCapsule } from "./format.ts";
import { endText } from "../../client/describe/service/summary.ts";
import { SHORT_ID } from "../../client/describe/table.ts";

interface ListFlags extends ListOptions {
  readonly trunc?: boolean;
}

const COLUMNS: Columns = [
  ["TASK ID", "ID"],
  ["NAME", "Name"],
  ["IMAGE", "Image"],
  ["NODE", "Node"],
  ["ENDED", "Ended"],
  ["END", "End"],
];

export function addCapsule(command: Command, context: Context): void {
  command
    .command("ls")
    .alias("list")
    .description("List capsules of exited tasks, newest first")
    .addOption(filterOption("service, node, task"))
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Do not truncate output")
    .option("-q, --quiet", "Only display task IDs")
    .action((flags: ListFlags) => listCapsules(context, flags));

  command
    .command("inspect")
    .description("Display the exit code, last health checks and last log lines of tasks")
    .argument("<task...>", "Task ID, ID prefix or name (a name such as web.1 selects its latest exit)")
    .option("-f, --format <string>", FORMAT_HELP)
    .option("--pretty", "Print the information in a human friendly format")
    .action((refs: readonly string[], options: { format?: string; pretty?: boolean }) =>
      inspectObjects(context, {
        refs,
        format: options.format,
        get: (ref) => newest(context, ref),
        json: capsuleJson,
        pretty: options.pretty === true ? prettyCapsule : undefined,
      }),
    );
}

async function listCapsules(context: Context, flags: ListFlags): Promise<void> {
  const found = await readCapsules(context, { ...parseCapsuleFilters(flags.filter), withLog: false });
  const rows = found.map((each) => rowOf(each, { nowMs: context.now(), cut: flags.trunc !== false }));
  printList(context, { rows, columns: COLUMNS, id: "ID" }, flags);
}

function parseCapsuleFilters(
  filter: readonly string[] | undefined,
): Pick<CapsulesRequest, "task" | "service" | "nodeRef"> {
  const wanted = { task: "", service: "", nodeRef: "" };
  for (const { key, values } of filtersOf(filter)) {
    const [value = ""] = values;
    if (values.length !== 1) throw invalid(`filter ${key} takes one value`);
    if (key === "task" || key === "service") wanted[key] = value;
    else if (key === "node") wanted.nodeRef = value;
    else throw invalid(`invalid filter '${key}': must be service, node or task`);
  }
  return wanted;
}

/** Reads from all nodes, newest first, and warns about nodes that do not respond. */
async function readCapsules(context: Context, request: CapsulesRequest): Promise<readonly NodeCapsule[]> {
  const control = await context.control();
  const found: NodeCapsule[] = [];
  for await (const message of control.capsules(request, { signal: context.signal })) {
    if (message.warning !== "") warn(context, labeled(message.warning, "warning"));
    found.push(...message.capsules);
  }
  return found.sort((a, b) => (b.capsule?.endedAtMs ?? 0) - (a.capsule?.endedAtMs ?? 0));
}

async function newest(context: Context, ref: string): Promise<NodeCapsule> {
  const [found] = await readCapsules(context, { task: ref, service: "", nodeRef: "", withLog: true });
  if (found !== undefined) return found;
  throw notFound(`no capsule found for task ${ref}: the task has not exited, or its capsule has expired`);
}

function rowOf(
  { capsule, nodeName }: NodeCapsule,
  { cut, nowMs }: { readonly cut: boolean; readonly nowMs: number },
): Row {
  const { endedAtMs = 0, image = "", taskId = "", taskName = "" } = capsule ?? {};
  return {
    ID: cut ? taskId.slice(0, SHORT_ID) : taskId,
    Name: taskName,
    Image: image,
    Node: nodeName,
    Ended: ago(endedAtMs, nowMs),
    End: capsule === undefined ? "" : endText(capsule),
  };
}
