// A marked cluster, and requests for every RPC and route that viewers may call.

import { defined } from "../../../../../proto/base/assert.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { invoke } from "../../../../../proto/rpc/intercept.ts";
import type { Handlers, Service } from "../../../../../proto/rpc/methods.ts";
import { type MarkedCluster, type Role, markedCluster } from "./marked-cluster.ts";
import { type MarkedDaemon, markedDaemon } from "./marked-daemon.ts";
import { operationId } from "../../../../../manager/operations/source.ts";

export const marked: MarkedCluster = await markedCluster();
export const daemon: MarkedDaemon = markedDaemon(marked);
const { as, cluster, earlierMs } = marked;
const nowMs = cluster.clock.now();
export const failed: NormalizedTask = defined(
  cluster.store
    .view()
    .tasks.all()
    .find(({ status }) => status.state === TaskState.FAILED),
  "the failed task",
);

const ALL = { filters: [] };
export const WEB: { readonly ref: string } = { ref: "shop_web" };
export const CONTROL: Readonly<Record<string, readonly object[]>> = {
  getCluster: [{}],
  getCurrentUser: [{}],
  getQuotaUse: [{ ref: "self" }],
  getTunnel: [{}],
  listNodes: [ALL],
  getNode: [{ ref: "m1" }],
  listVolumeOperations: [{}],
  listOperations: [{}],
  getOperation: cluster.store
    .view()
    .deployments.all()
    .filter(({ stack }) => stack === "shop")
    .map(({ id }) => ({ ref: operationId("deploy", { key: id }) })),
  listClusterVolumes: [{ ...ALL, sizes: true }],
  listBackupStates: [{ destination: "" }],
  listTrash: [{ ref: "" }],
  listBackupSummaries: [{ destination: "" }],
  listNetworks: [ALL],
  getNetwork: [{ ref: "shop_back" }],
  listServices: [ALL],
  getService: [WEB],
  listRevisions: [WEB],
  listReleases: [{ stack: "" }, { stack: "shop" }],
  listRoutes: [{ serviceIds: [] }],
  getRouteCa: [{}],
  listAlerts: [{}],
  checkImages: [ALL],
  watchDeployment: [{ stack: "shop", requestId: "" }],
  listTasks: [ALL],
  getTask: [{ ref: failed.id }],
  why: [WEB, { ref: failed.id }, { ref: "site" }],
  stats: [{ range: { sinceMs: 0, untilMs: 60_000, stepMs: 60_000 }, serviceRefs: [], nodeRefs: [] }],
  listFiles: [FileKind.SECRET, FileKind.CONFIG].map((kind) => ({ ...ALL, kind, withData: true })),
  getFile: [{ kind: FileKind.CONFIG, ref: "shop_settings" }],
  watch: [{ kinds: [], serviceId: "", includePresent: true }],
};

const PAST = ["getCluster", "listNodes", "getNode", "listNetworks", "listServices", "getService", "listTasks", "why"];
export const LOCAL: Readonly<Record<string, readonly object[]>> = {
  version: [{}],
  info: [{}],
  createDashboardLink: [{}],
  openPast: [{ atMs: earlierMs }],
  readPast: [...PAST, "listFiles"].flatMap((method) => {
    const request = ControlService[method as keyof ControlService].requestSerialize(CONTROL[method]?.[0] as never);
    return [earlierMs, nowMs - 1].map((atMs) => ({ atMs, method, request }));
  }),
  diffPast: [{ sinceMs: 0 }, { sinceMs: earlierMs }],
};

export const EVENTS: string = `/events?since=1&until=${nowMs / 1_000}`;
export const ROUTE_CALLS: Readonly<Record<string, readonly string[]>> = {
  "GET /events": [EVENTS, `${EVENTS}&extended=1`],
  "GET /networks": ["/networks", "/v1.24/networks", "/networks?cluster-view=1"],
  "GET /networks/{ref}": ["/networks/bridge", "/networks/shop_back?verbose=1"],
  "GET /secrets/{ref}": ["/secrets/shop_key"],
  "GET /configs/{ref}": ["/configs/shop_settings"],
  "GET /nodes/{ref}": ["/nodes/m1"],
  "GET /services/{ref}": ["/services/shop_web?insertDefaults=1", "/services/shop_web?tsswarm-form=1"],
  "GET /tasks/{ref}": [`/tasks/${failed.id}`, `/tasks/${failed.id}?tsswarm-form=1`],
  // It only carries the RPCs.
  "POST /tsswarm/rpc": [],
};

export function viewable(permissions: Readonly<Record<string, unknown>>): readonly string[] {
  return Object.keys(permissions).filter((name) => permissions[name] === "view");
}

/** Returns the responses as they are sent. A watch is read up to the end of the existing objects. */
export async function rpc<S extends Service>(
  { service, handlers }: { readonly service: S; readonly handlers: Handlers<S> },
  { name, input, role }: { readonly name: string; readonly input: unknown; readonly role: Role },
): Promise<string> {
  const { responseSerialize, responseStream } = defined(service[name], name);
  const over = new AbortController();
  const answer = invoke(handlers, { name, input, context: { ...as[role], signal: over.signal } });
  let text = "";
  for await (const message of (responseStream ? answer : [answer]) as AsyncIterable<{ changes?: readonly object[] }>) {
    text += `${responseSerialize(message as never).toString("latin1")} `;
    if (message.changes?.length === 0) break;
  }
  over.abort();
  return text;
}
