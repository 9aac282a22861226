// `tsswarm why`: explains what blocks a task or service, each node's verdict, and the smallest change that would help.

import { TaskState, isTerminal, taskStateName } from "../../proto/model/task/state.ts";
import type { Command } from "commander";
import { SwarmError, invalid } from "../../proto/base/errors.ts";
import { humanDuration } from "../../proto/base/units.ts";
import type { NodeVerdict, WhyResponse, WhyTask } from "../../proto/gen/control.ts";
import { type NormalizedTask, normalizeTask } from "../../proto/model/objects.ts";
import { taskName } from "../../proto/model/task/name.ts";
import { taskJson } from "../docker/json/objects.ts";
import type { Json } from "../docker/json/value.ts";
import { portConflictWarnings } from "../client/operations/service/port-conflicts.ts";
import { fullRef } from "../client/queries/names/service.ts";
import { type Context, print, warn } from "./context.ts";
import { type StackFlag, addStackFlag } from "./stack/here.ts";
import { nameRequest } from "./stack/names.ts";
import { table } from "../client/describe/table.ts";

export function addWhy(command: Command, context: Context): void {
  addStackFlag(command)
    .description("Explain where a task or service runs, or why it does not")
    .option("--format <format>", "Format output: 'table' or 'json'", "table")
    .argument("<task|service>")
    .action(async (name: string, { format, ...flags }: StackFlag & { readonly format: string }) => {
      if (format !== "table" && format !== "json")
        throw invalid(`invalid --format "${format}": it must be table or json`);
      const ref = await fullRef(context, { ...nameRequest(context, name, flags), trustsProject: true });
      const control = await context.control();
      const answer = await control.why({ ref }, { signal: context.signal });
      if (format === "json") print(context, JSON.stringify(whyJson(answer), null, 4));
      else print(context, whyText(answer, { ref, nowMs: context.now() }));
      const serviceIds = new Set(answer.tasks.flatMap(({ task }) => task?.serviceId ?? []));
      for (const warning of await portConflictWarnings(context, serviceIds)) warn(context, warning);
    });
}

export function whyText(answer: WhyResponse, options: { readonly ref: string; readonly nowMs: number }): string {
  const parts = answer.tasks.map((task) => taskText(task, options.nowMs));
  if (answer.scaling.length > 0) parts.unshift(`${options.ref}: ${answer.scaling.join("\n  ")}\n`);
  parts.unshift(
    ...[...answer.routes, ...answer.certificates, ...answer.volumes].map((note) => `${options.ref}: ${note}\n`),
  );
  if (answer.reason !== "") parts.unshift(`${options.ref}: ${answer.reason}\n`);
  return parts.length === 0 ? `${options.ref} has no tasks` : parts.join("\n");
}

function taskText(why: WhyTask, nowMs: number): string {
  const task = normalizeTask(why.task ?? noTask());
  const lines = [`${title(task)}: ${stateText(task, { hostname: why.hostname, nowMs })}`];
  if (why.reason !== "") lines.push(`  ${why.reason}`);
  const history = why.history.map((each) => normalizeTask(each)).filter(({ id }) => id !== task.id);
  return [
    `${lines.join("\n")}\n`,
    ...(why.verdicts.length === 0 ? [] : [indented(verdictsTable(why.verdicts))]),
    ...why.remedies.map((remedy, index) => `  ${index === 0 ? "To place it:" : "         or:"} ${remedy}\n`),
    ...history.map((each) => `  Before it: ${title(each)} ${endText(each, nowMs)}\n`),
  ].join("");
}

function title(task: NormalizedTask): string {
  return `${taskName(task)} (${task.id})`;
}

function stateText(task: NormalizedTask, info: { readonly hostname: string; readonly nowMs: number }): string {
  const { state, atMs } = task.status;
  const where = state < TaskState.ASSIGNED || info.hostname === "" ? "" : ` on ${info.hostname}`;
  const time = humanDuration(Math.max(0, info.nowMs - atMs)).toLowerCase();
  return `${taskStateName(state)}${where} ${isTerminal(state) ? `${time} ago` : `for ${time}`}`;
}

function endText({ status }: NormalizedTask, nowMs: number): string {
  const code = status.container?.exitCode;
  const what = [status.error, code === undefined ? "" : `exit code ${code}`].filter((text) => text !== "").join(", ");
  return `${taskStateName(status.state)} ${humanDuration(Math.max(0, nowMs - status.atMs)).toLowerCase()} ago${what === "" ? "" : `: ${what}`}`;
}

function verdictsTable(verdicts: readonly NodeVerdict[]): string {
  return table([
    ["NODE", "ACCEPTS", "WHY NOT"],
    ...verdicts.flatMap(({ accepted, hostname, refusals }) =>
      accepted
        ? [[hostname, "yes", ""]]
        : refusals.map((reason, index) => (index === 0 ? [hostname, "no", reason] : ["", "", reason])),
    ),
  ]);
}

function indented(text: string): string {
  return text.replace(/^(?=.)/gm, "  ");
}

function noTask(): never {
  throw new SwarmError("Internal", "the manager's response contains no task");
}

function whyJson({ certificates, reason, routes, scaling, tasks, volumes }: WhyResponse): Json {
  return {
    Reason: reason,
    ...(scaling.length > 0 && { Scaling: scaling }),
    ...(routes.length > 0 && { Routes: routes }),
    ...(certificates.length > 0 && { Certificates: certificates }),
    ...(volumes.length > 0 && { Volumes: volumes }),
    Tasks: tasks.map((why) => {
      const task = normalizeTask(why.task ?? noTask());
      return {
        Task: taskJson(task),
        Name: taskName(task),
        Hostname: why.hostname,
        Reason: why.reason,
        Verdicts: why.verdicts.map(({ nodeId, hostname, accepted, refusals }) => ({
          NodeID: nodeId,
          Hostname: hostname,
          Accepted: accepted,
          Refusals: refusals,
        })),
        Remedies: why.remedies,
        History: why.history.map((each) => taskJson(normalizeTask(each))),
      };
    }),
  };
}
