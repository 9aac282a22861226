// Finds missing backups, monitoring and access control in the stored state. Backups that fail have alerts instead.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { Risk } from "../../../proto/gen/readiness.ts";
import { ROUTERS_EVENT, URL_LOST } from "../../../proto/model/monitoring/webhook.ts";
import { backupSummaries } from "../../../proto/model/volume/backup-summary.ts";
import { bypassRemedy, bypassText, bypassesOf } from "../../mechanisms/routing/protection/bypasses.ts";
import { formerManagers } from "../../persistence/store/former-managers.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isHomeInUse } from "../../mechanisms/volumes/copies.ts";
import { unprotected } from "./risk.ts";
import { heartbeatProblem, storedCheck } from "./stored.ts";

export function* backupRisks(view: ReadTx, now: UnixMs): Generator<Risk> {
  const states = view.backupStates.all();
  const ofCluster = states.filter(({ succeededAtMs, volume }) => volume === "" && succeededAtMs > 0);
  const destinations = ofCluster.flatMap(({ destinationId }) => view.backupDestinations.get(destinationId) ?? []);
  if (!ofCluster.some(({ dueAtMs }) => dueAtMs > 0))
    yield unprotected("no-state-backup", {
      detail: `the cluster's state has no backup${ofCluster.length > 0 ? " schedule" : " in a destination"}`,
      remedy: backupRemedy(view, "system backup"),
    });
  else if (destinations.every(({ checkedAtMs = 0 }) => checkedAtMs === 0))
    yield unprotected("untested-state-backup", {
      detail: "the backups of the cluster's state were never checked",
      remedy: `run "tsswarm volume destination check ${destinations[0]?.name ?? "DESTINATION"}", and rehearse a recovery`,
    });
  const copies = view.volumes.all().filter((copy) => isHomeInUse(view, copy));
  const inUse = new Set(copies.map(({ name }) => name));
  for (const { status, volume } of backupSummaries({ copies, states, tests: view.restoreTests.all() }, now)) {
    if (!inUse.has(volume)) continue;
    if (status === "no backup" || status === "not scheduled")
      yield unprotected(`no-backup/${volume}`, {
        detail: `volume ${volume} has no backup${status === "no backup" ? "" : " schedule"}`,
        remedy: backupRemedy(view, `volume backup ${volume}`),
      });
    if (status === "not tested")
      yield unprotected(`untested-backup/${volume}`, {
        detail: `no backup of volume ${volume} has passed a restore test`,
        remedy: `run "tsswarm volume restore ${volume} --test"`,
      });
  }
}

export function* monitoringRisks(view: ReadTx): Generator<Risk> {
  const { daily, heartbeatOrigin } = storedCheck(view);
  const heartbeatError = heartbeatProblem(storedCheck(view));
  if (view.webhooks.all().every(({ events }) => events.length === 1 && events[0] === ROUTERS_EVENT))
    yield unprotected("no-webhook", {
      detail: "alerts are not sent anywhere",
      remedy: 'run "tsswarm swarm update --webhook URL"',
    });
  for (const { error, origin, url } of view.webhooks.all())
    if (url === "" || error !== "")
      yield unprotected(`webhook-failing/${URL.parse(origin)?.host ?? origin}`, {
        detail: `alerts do not reach ${origin}: ${url === "" ? URL_LOST : error}`,
        remedy: 'repair the receiver and run "tsswarm swarm webhook test", or replace the webhook',
      });
  if (view.redisSettings.all().some(({ workerUrl }) => workerUrl === undefined))
    yield unprotected("redis-shared-user", {
      detail: "workers have the managers' Redis password, so each can read all records",
      remedy: 'add a write-only user to Redis, and run "tsswarm swarm update --redis-worker-url-stdin"',
    });
  if (heartbeatOrigin === "")
    yield unprotected("no-heartbeat", {
      detail: "nobody is notified if the whole cluster is down",
      remedy: 'get a URL from a heartbeat monitor, and run "tsswarm swarm update --heartbeat-url URL"',
    });
  else if (heartbeatError !== "")
    yield unprotected("heartbeat-failing", {
      detail: `the heartbeat does not reach ${heartbeatOrigin}: ${heartbeatError}`,
      remedy: 'let every manager reach the monitor, or run "tsswarm swarm update --heartbeat-url URL" again',
    });
  if (!daily)
    yield unprotected("no-daily-check", {
      detail: "new risks raise no alert",
      remedy: 'run "tsswarm swarm update --cluster-check"',
    });
}

export function* accessRisks(view: ReadTx): Generator<Risk> {
  for (const { spec } of liveServices(view))
    for (const bypass of bypassesOf(spec).slice(0, 1))
      yield unprotected(`port-bypasses-route/${spec.name}`, {
        detail: bypassText(spec, bypass),
        remedy: bypassRemedy(bypass),
      });
  for (const name of formerManagers(view))
    yield unprotected(`former-manager/${name}`, {
      detail: `node ${name} was a manager, so its disk may still have the root CA's key`,
      remedy: 'run "tsswarm swarm ca --rotate"',
    });
}

function backupRemedy(view: ReadTx, backup: string): string {
  const destinations = view.backupDestinations.count();
  const command = `tsswarm ${backup}${destinations > 1 ? " --to NAME" : ""}`;
  const first = destinations === 0 ? 'set up "tsswarm volume destination add", then ' : "";
  return `${first}run "${command}" to back up now, and "${command} --schedule @daily" to repeat it`;
}
