// Prints the log lines of the tasks of a service or stack, each prefixed with its task and node.

import { parseTimestamp } from "../../../proto/base/timestamp.ts";
import { printLogTimestamp } from "../../../proto/base/log-timestamp.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { SwarmError, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning, labeled } from "../../../proto/base/warning.ts";
import type { Filter, LogsMessage, LogsRequest, TaskLogAttributes, TaskLogLine } from "../../../proto/gen/control.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, warn } from "../context.ts";
import { parseIntegerFlag } from "../options.ts";
import { type JoinedLine, JoinedLines } from "../../docker/json/swarm/joined-lines.ts";
import { SHORT_ID } from "../../client/describe/table.ts";
import { type LogQuery, type LogsTarget, searchLogs } from "../../client/queries/log-search.ts";
import { loggingServices, stackLogs } from "../../client/queries/stack-logs.ts";
import { displayWidth, padToWidth } from "../../client/describe/width.ts";

export interface LogsFlags {
  readonly follow?: boolean;
  readonly tail: string;
  readonly since?: string;
  readonly until?: string;
  readonly grep?: string;
  readonly timestamps?: boolean;
  readonly details?: boolean;
  readonly raw?: boolean;
  readonly taskIds: boolean;
  readonly trunc: boolean;
  readonly resolve: boolean;
}

const TAIL_MAX = 1_000_000;

type Labeller = (line: TaskLogLine) => Promise<string>;

export async function showLogs(context: Context, ref: string, flags: LogsFlags): Promise<void> {
  const { query, ...selection } = selectionOf(context, flags);
  const control = await context.control();
  const target = await targetOf(context, ref);
  const { serviceRef, taskRefs } = target;
  const filter = serviceRef === "" ? { key: "id", values: [...taskRefs] } : { key: "service", values: [serviceRef] };
  const messages =
    query === undefined
      ? control.logs({ ...target, ...selection, stdout: true, stderr: true }, { signal: context.signal })
      : search(context, { ...query, targets: [target] }, selection.tail);
  try {
    await printLogs(context, messages, { flags, labels: await labeller(context, { flags, filter }) });
  } catch (error) {
    if (!isSwarmError(error, "NotFound")) throw error;
    throw new SwarmError("NotFound", `no such task or service: ${ref}`, { cause: error });
  }
}

/** Tasks are labelled without the stack's name. */
export async function showStackLogs(context: Context, stack: string, flags: LogsFlags): Promise<void> {
  const { query, ...selection } = selectionOf(context, flags);
  const targets = async (): Promise<readonly LogsTarget[]> =>
    (await loggingServices(context, stack)).map((serviceRef) => ({ serviceRef, taskRefs: [] }));
  const messages =
    query === undefined
      ? stackLogs(context, { ...selection, stack })
      : search(context, { ...query, targets: await targets() }, selection.tail);
  const filter = { key: "label", values: [`${STACK_LABEL}=${stack}`] };
  await printLogs(context, messages, { flags, labels: await labeller(context, { flags, filter, omit: `${stack}_` }) });
}

/** `query` is set for a search. */
function selectionOf(
  context: Context,
  flags: LogsFlags,
): Pick<LogsRequest, "follow" | "sinceMs" | "tail"> & { readonly query: Omit<LogQuery, "targets"> | undefined } {
  const { details = false, follow = false, grep, until } = flags;
  const tail =
    flags.tail === "all" ? undefined : parseIntegerFlag(flags.tail, { flag: "--tail", min: 0, max: TAIL_MAX });
  const timeOf = (name: "since" | "until"): number =>
    flags[name] === undefined ? 0 : parseTimestamp(flags[name], { name, nowMs: context.now() });
  const sinceMs = timeOf("since");
  const query = (grep ?? until) === undefined ? undefined : { text: grep ?? "", sinceMs, untilMs: timeOf("until") };
  if (query !== undefined && (follow || details))
    throw invalid("--grep and --until search stored lines, and cannot be combined with --follow or --details");
  return { follow, sinceMs, tail, query };
}

async function printLogs(
  context: Context,
  messages: AsyncIterable<LogsMessage>,
  { flags, labels }: { readonly flags: LogsFlags; readonly labels: Labeller },
): Promise<void> {
  const joined = new JoinedLines();
  const details = new Map<string, string>();
  const show = async (line: JoinedLine): Promise<void> =>
    write(context, { line, flags, label: await labels(line.first), details: details.get(line.first.taskId) ?? "" });
  try {
    for await (const message of messages) {
      if (message.warning !== "") warn(context, labeled(message.warning, "warning"));
      if (flags.details === true && message.attributes !== undefined)
        details.set(message.attributes.taskId, detailsOf(message.attributes));
      for (const part of message.lines) {
        const line = joined.take(part);
        if (line !== undefined) await show(line);
      }
    }
  } finally {
    for (const line of joined.rest()) await show(line);
  }
}

/** The tail applies to the matches of all tasks together. */
async function* search(context: Context, query: LogQuery, tail = Infinity): AsyncGenerator<LogsMessage> {
  const { lines, moreUntilMs, warnings } = await searchLogs(context, query);
  yield { lines: lines.slice(Math.max(0, lines.length - tail)), warning: "" };
  for (const warning of warnings) yield { lines: [], warning };
  if (moreUntilMs === undefined || tail <= lines.length) return;
  const until = new Date(moreUntilMs).toISOString();
  yield {
    lines: [],
    warning: asWarning(
      "list-truncated",
      `only the newest ${lines.length} lines are shown: for earlier ones, pass --until ${until}`,
    ),
  };
}

function detailsOf({ values }: TaskLogAttributes): string {
  const pairs = Object.entries(values).map(([key, value]) => `${key}=${value}`);
  return `${sanitizeLine(pairs.sort().join(","))} `;
}

/**
 * Resolves `ref` as a service, then as a task. Otherwise it is passed on as a service name, which Redis may still have
 * logs for.
 */
async function targetOf(context: Context, ref: string): Promise<LogsTarget> {
  const { signal } = context;
  const control = await context.control();
  try {
    const service = await control.getService({ ref }, { signal });
    return { serviceRef: service.id, taskRefs: [] };
  } catch (error) {
    if (!isSwarmError(error, "NotFound")) throw error;
  }
  try {
    const task = await control.getTask({ ref }, { signal });
    return { serviceRef: "", taskRefs: [task.id] };
  } catch (error) {
    if (!isSwarmError(error, "NotFound")) throw error;
    return { serviceRef: ref, taskRefs: [] };
  }
}

/**
 * Returns a function that builds a line's prefix, such as "web.1.abcdefghijkl@m1 |". It looks up new tasks as they
 * appear.
 */
async function labeller(
  context: Context,
  { filter, flags, omit = "" }: { readonly flags: LogsFlags; readonly filter: Filter; readonly omit?: string },
): Promise<Labeller> {
  if (flags.raw === true) return () => Promise.resolve("");
  const { signal } = context;
  const control = await context.control();
  const taskNames = new Map<string, string>();
  const hostnames = new Map<string, string>();
  const check = async (): Promise<void> => {
    const { tasks } = await collectPages(control.listTasks({ filters: [filter] }, { signal }));
    const { nodes } = await collectPages(control.listNodes({ filters: [] }, { signal }));
    for (const task of tasks) taskNames.set(task.id, taskName(task));
    for (const node of nodes.map(normalizeNode)) hostnames.set(node.id, node.description.hostname);
  };
  let width = 0;
  return async ({ taskId, nodeId, origin }) => {
    if (origin !== undefined && !taskNames.has(taskId)) {
      taskNames.set(taskId, sanitizeLine(taskName({ ...origin, nodeId })));
      hostnames.set(nodeId, sanitizeLine(origin.nodeName));
    }
    if (flags.resolve && !taskNames.has(taskId)) {
      await check();
      // A task that was already removed is shown by its ID.
      if (!taskNames.has(taskId)) taskNames.set(taskId, taskId);
    }
    const id = flags.trunc ? taskId.slice(0, SHORT_ID) : taskId;
    const found = flags.resolve ? taskNames.get(taskId) : undefined;
    const name = found === undefined || found === taskId ? id : found.slice(found.startsWith(omit) ? omit.length : 0);
    const task = flags.taskIds && name !== id ? `${name}.${id}` : name;
    const label = `${task}@${flags.resolve ? (hostnames.get(nodeId) ?? nodeId) : nodeId}`;
    width = Math.max(width, displayWidth(label));
    return `${padToWidth(label, width)}    | `;
  };
}

async function write(
  context: Context,
  entry: { readonly line: JoinedLine; readonly flags: LogsFlags; readonly label: string; readonly details: string },
): Promise<void> {
  const { first, data, isTerminated } = entry.line;
  const stamp = entry.flags.timestamps === true ? `${printLogTimestamp(first.line?.atUs ?? 0)} ` : "";
  const before = entry.label + stamp + entry.details;
  // Without a newline, an unterminated line would run into the next prefix.
  const end = isTerminated || before !== "" ? "\n" : "";
  const target = first.line?.stderr === true ? context.stderr : context.stdout;
  const written = target.write(Buffer.concat([Buffer.from(before), data, Buffer.from(end)]));
  if (!written) await new Promise((resolve) => target.once("drain", resolve));
}
