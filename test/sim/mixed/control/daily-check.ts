// Runs the daily cluster check, with days of a few seconds. Simulated agents serve no streams, so none may count as healthy.

import { changeCheck, storedCheck } from "../../../../manager/features/readiness/stored.ts";
import type { Feature, World } from "../feature.ts";

const LASTING = "no-heartbeat";

export function dailyCheck({ fail, seed }: World): Feature {
  // Each check simulates the loss of every node, which is expensive.
  if (seed % 4 !== 0) return {};
  let alertId: string | undefined;
  return {
    fill: (store) => store.update((tx) => changeCheck(tx, { daily: true })),
    react: ({ store }) => store.update((tx) => changeCheck(tx, { dueAtMs: 0 })),
    restored: (view) => {
      alertId = view.alerts.byObject(LASTING)[0]?.id;
    },
    look: (view) => {
      const [alert, second] = view.alerts.byObject(LASTING);
      alertId ??= alert?.id;
      if (alert?.id !== alertId || second !== undefined || alert?.resolved === true)
        fail(`the alert for ${LASTING} was resolved or raised again`);
      const { dueAtMs, risks } = storedCheck(view);
      if (dueAtMs > 0 && !risks.some(({ id }) => id.startsWith("unchecked/"))) fail("silent nodes passed the check");
    },
    // The check writes nothing while it waits for silent nodes.
    isRetrying: (view) => storedCheck(view).dueAtMs === 0,
    restProblem: (view) =>
      storedCheck(view).dueAtMs > 0 && view.alerts.byObject(LASTING)[0]?.announced === true
        ? undefined
        : "the daily check has not run and raised its alert",
  };
}
