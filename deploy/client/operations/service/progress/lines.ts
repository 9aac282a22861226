// Describes the progress of a service's tasks and routes as lines of text. Pure.

import { canarySummary } from "../../../../../proto/model/routes/canary-text.ts";
import { isPaused, probationSummary } from "../../../../../proto/model/service/update-plan.ts";
import type { Site } from "../../../queries/routes.ts";
import type { RouteProgress } from "../../route/wait.ts";
import type { ConvergeProgress, TasksProgress } from "../converge.ts";
import type { SlotProgress } from "./view.ts";

/** Above this many replicas, only the count is shown. */
const SLOTS_MAX = 20;

/** The lines of a "tasks" event replace those of the one before. */
export function progressLines(
  event: ConvergeProgress | RouteProgress,
  slotLine: (slot: SlotProgress) => string = ({ label, text }) => `${label}: ${text}`,
): readonly string[] {
  if (event.kind === "certificates") return ["Waiting for certificates..."];
  if (event.kind === "served") return event.sites.map(servedText);
  if (event.kind !== "tasks") return [];
  const { slots, summary, wanted } = event.view;
  return [...summary, ...(wanted > SLOTS_MAX ? [] : slots.map(slotLine)), ...notesOf(event)];
}

function notesOf({ hadCanary, rolledBack, serviceId, update, verifyMs, view }: TasksProgress): readonly string[] {
  const { outcome } = view;
  if (outcome.kind === "complete") return [outcome.message];
  if (outcome.kind === "held") return [`canary: ${outcome.message}`];
  const canary = hadCanary && !isPaused(update) ? canarySummary(update) : "";
  const notes = [rolledBack === undefined ? canary : `rollback: ${rolledBack}`, probationSummary(update)];
  if (verifyMs > 0)
    notes.push(`verify: Waiting ${Math.ceil(verifyMs / 1000)} seconds to verify that tasks are stable...`);
  else if (outcome.kind === "converged" && outcome.isOver) notes.push(`verify: Service ${serviceId} converged`);
  return notes.filter((note) => note !== "");
}

function servedText({ route: { config, maintenance, serviceId, serviceName }, url }: Site): string {
  const owner = serviceId === "" ? "The dashboard" : `Service ${serviceName}`;
  const location = config.options?.redirect?.location;
  if (maintenance === true) return `${owner} is in maintenance at ${url}`;
  return location === undefined ? `${owner} is served at ${url}` : `${url} redirects to ${location}`;
}
