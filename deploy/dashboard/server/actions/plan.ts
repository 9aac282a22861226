// Plans an action, and limits the plan to what a page can show.

import { createHmac, randomBytes } from "node:crypto";
import { sanitizeText } from "../../../../proto/base/sanitize.ts";
import type { Action, Plan, PlannedTaskRow } from "../../api/actions.ts";
import { operationClient } from "./client.ts";
import type { Caller, Target } from "./handler.ts";
import { HANDLERS } from "./handlers.ts";
import { digestOf } from "./target.ts";

const ROWS_MAX = 500;
const LINE_MAX = 2_000;
/** A token covers secret values, which must not be guessable from it. */
const TOKEN_KEY = randomBytes(32);

export async function planAction(caller: Caller, { action, state }: Target<Action>): Promise<Plan> {
  const printed: string[] = [];
  const print = (text: string): void => void printed.push(text);
  const ignore = (): void => undefined;
  const context = { client: operationClient(caller), env: caller.env, print, status: ignore, fail: ignore };
  const draft = await HANDLERS[action.kind].plan(context, action);
  const { changes = [], dependsOn, loss, note = "", summary = "", tasks = [] } = draft;
  const warnings = [...(draft.warnings ?? []), ...printed].map((text) => sanitizeText(text).trimEnd());
  const planned = digestOf([action, state, changes, dependsOn, loss?.name]);
  const rank = ({ change, error }: PlannedTaskRow): number => (error === "" ? 1 + Number(change === "Keep") : 0);
  return {
    token: createHmac("sha256", TOKEN_KEY).update(planned).digest("base64url"),
    note,
    ...(loss && { loss }),
    changes: changes.slice(0, ROWS_MAX).map(shortened),
    tasks: tasks.toSorted((a, b) => rank(a) - rank(b)).slice(0, ROWS_MAX),
    summary,
    warnings: warnings.slice(0, ROWS_MAX).map(shortened),
    omitted: [changes, tasks, warnings].reduce((sum, { length }) => sum + Math.max(0, length - ROWS_MAX), 0),
  };
}

export function shortened(line: string): string {
  return line.length > LINE_MAX ? `${line.slice(0, LINE_MAX)}…` : line;
}
