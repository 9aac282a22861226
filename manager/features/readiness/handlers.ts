// The calls that check the cluster, accept risks, and set up the daily check and the heartbeat.

import { exhausted, invalid, isSwarmError, notFound } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { truncate } from "../../../proto/base/text.ts";
import type { Risk, SetMonitoringRequest } from "../../../proto/gen/readiness.ts";
import { checkEndpoint } from "../../../proto/model/monitoring/webhook.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { type CheckDeps, findRisks, isGone } from "./check.ts";
import { changeCheck, heartbeatProblem, isAccepted, storedCheck } from "./stored.ts";
import type { TermState } from "../../mechanisms/registration/term-state.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";

const ACCEPTED_MAX = 200;

/** A leader runs one requested check at a time, and remembers its risks so that they can be accepted without another. */
class RequestedChecks {
  readonly turn = new Semaphore(1);
  latest: readonly Risk[] = [];
}

export function readinessHandlers(
  deps: CheckDeps & { readonly termState: TermState },
): Pick<ClusterControl, "checkCluster" | "acceptRisk" | "setMonitoring"> {
  const { store } = deps;
  const checks = deps.termState.of(RequestedChecks);
  const check = async (signal: AbortSignal): Promise<readonly Risk[]> => {
    checks.latest = await checks.turn.run(() => findRisks(deps, signal), signal);
    return checks.latest;
  };
  const isUnknown = (id: string): boolean =>
    !isAccepted(store.view(), id) &&
    ![...checks.latest, ...storedCheck(store.view()).risks].some((risk) => risk.id === id);
  return {
    checkCluster: async ({ acceptedOnly }, { signal }) => {
      const risks = acceptedOnly ? [] : await check(signal);
      if (!acceptedOnly) await resolveAlerts(store, risks);
      const stored = storedCheck(store.view());
      const { accepted, daily, heartbeatOrigin } = stored;
      return { risks, accepted, daily, heartbeatOrigin, heartbeatError: heartbeatProblem(stored) };
    },
    acceptRisk: async ({ ids, undo }, { signal }) => {
      if (ids.length === 0 || ids.length > ACCEPTED_MAX) throw invalid(`specify 1 to ${ACCEPTED_MAX} risks`);
      if (!undo && ids.some(isUnknown)) await check(signal);
      const wrong = undo ? undefined : ids.find(isUnknown);
      if (wrong !== undefined) throw notFound(`risk ${quote(wrong)} not found: see "tsswarm doctor --cluster"`);
      await store.update((tx) => (undo ? unaccept : accept)(tx, ids));
      return {};
    },
    setMonitoring: (request) => store.update((tx) => setMonitoring(tx, request)).then(() => ({})),
  };
}

/**
 * Removes the stored risks that this run no longer finds, so that their alerts resolve without waiting for the daily
 * check.
 */
async function resolveAlerts(store: Store, found: readonly Risk[]): Promise<void> {
  if (!storedCheck(store.view()).risks.some((risk) => isGone(risk, found))) return;
  try {
    await store.update((tx) =>
      changeCheck(tx, { risks: storedCheck(tx).risks.filter((risk) => !isGone(risk, found)) }),
    );
  } catch (error) {
    // The caller still gets the result, which matters most when the log cannot be written. The next daily check
    // resolves the alerts instead.
    if (!isSwarmError(error)) throw error;
  }
}

function accept(tx: WriteTx, ids: readonly string[]): void {
  const added = [...new Set(ids)].filter((id) => !isAccepted(tx, id));
  const accepted = [...storedCheck(tx).accepted, ...added.map((id) => ({ id, acceptedAtMs: Math.floor(tx.atMs) }))];
  if (accepted.length > ACCEPTED_MAX)
    throw exhausted(`at most ${ACCEPTED_MAX} risks can be accepted: remove some with --unaccept`);
  changeCheck(tx, { accepted });
}

function unaccept(tx: WriteTx, ids: readonly string[]): void {
  const wrong = ids.find((id) => !isAccepted(tx, id));
  if (wrong !== undefined)
    throw notFound(`risk ${quote(wrong)} is not accepted: see "tsswarm doctor --cluster --accepted"`);
  changeCheck(tx, { accepted: storedCheck(tx).accepted.filter(({ id }) => !ids.includes(id)) });
}

function setMonitoring(tx: WriteTx, { daily, heartbeatCaPem: caPem, heartbeatUrl: url }: SetMonitoringRequest): void {
  if (daily !== undefined) changeCheck(tx, daily ? { daily } : { daily, dueAtMs: 0, risks: [] });
  if (url === undefined) return;
  const { href, origin } = url === "" ? { href: "", origin: "" } : checkEndpoint({ caPem, url }, "heartbeat");
  if (href !== storedCheck(tx).heartbeatUrl) changeCheck(tx, { heartbeatError: "" });
  changeCheck(tx, { heartbeatUrl: href, heartbeatOrigin: origin, heartbeatCaPem: href && caPem });
}

function quote(id: string): string {
  return JSON.stringify(truncate(id, 100));
}
