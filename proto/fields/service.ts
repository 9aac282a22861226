// The field table for the top level of a service spec, its task template and its endpoint. table.ts explains the columns.

import { EndpointSpec, ServiceSpec, TaskSpec } from "../gen/specs.ts";
import { normalizeServiceSpec, normalizeTaskSpec } from "../model/objects.ts";
import type { Section } from "./table.ts";

const SERVICE_ROWS = {
  name: { type: "string", flag: "custom", docker: "Name", always: true, compose: "custom", pretty: "Name" },
  labels: {
    type: "map",
    flag: "-l, --label <list>",
    help: "Service labels",
    item: "a service label",
    docker: "Labels",
    always: true,
    compose: "custom",
    pretty: "custom",
  },
  task: "nested",
  mode: { flag: "custom", docker: "custom", compose: "custom", pretty: "custom" },
  update: "nested",
  rollback: "nested",
  onDisconnect: {
    type: "disconnectPolicy",
    flag: "--on-disconnect <string>",
    help: 'Action for the tasks of a node that is down ("replace", "keep", "replace-after=DURATION") (default "replace")',
    docker: "custom",
    outputOnly: true,
    compose: "x-tsswarm.on_disconnect",
    pretty: "custom",
  },
  onVolumeUnavailable: {
    type: "volumePolicy",
    flag: "--on-volume-unavailable <string>",
    help: 'Action when the node that holds a task\'s volume is unavailable ("wait", "empty", or "default" for the cluster setting)',
    docker: "custom",
    outputOnly: true,
    compose: "x-tsswarm.on_volume_unavailable",
    pretty: "custom",
  },
  anonymousVolumes: {
    type: "anonymousVolumes",
    flag: "--anonymous-volumes <string>",
    help: 'What happens to an image\'s VOLUME and other anonymous volumes when a task is replaced ("keep" for each replica, "discard", or "default": keep unless there are several replicas)',
    docker: "AnonymousVolumes",
    outputOnly: true,
    compose: "x-tsswarm.anonymous_volumes",
    pretty: "Anonymous volumes",
  },
  minAvailable: {
    type: "integer",
    range: [0, 100_000],
    flag: "--min-available <uint>",
    help: "Minimum number of tasks to keep running during a drain or rebalance (default: all, or all but one update batch for stop-first moves)",
    docker: "MinAvailable",
    outputOnly: true,
    compose: "x-tsswarm.min_available",
    pretty: "Min available",
  },
  rebalance: {
    type: "rebalancePolicy",
    flag: "--rebalance <string>",
    help: 'Automatically move tasks to nodes that have fewer ("off", "auto", or "auto=MOVES" per minute) (default "off")',
    docker: "custom",
    outputOnly: true,
    compose: "x-tsswarm.rebalance",
    pretty: "custom",
  },
  endpoint: "nested",
  routes: { flag: "custom", docker: "custom", outputOnly: true, compose: "custom", pretty: "custom" },
  backups: { flag: null, docker: "custom", outputOnly: true, compose: "custom", pretty: "custom" },
  failover: { flag: null, docker: null, compose: "custom", pretty: null },
  scrub: { flag: null, docker: null, compose: "custom", pretty: null },
  autoscale: {
    type: "autoscalePolicy",
    flag: "--autoscale <string>",
    help: 'Scale with the load per task ("min=2,max=20,requests=100", also cpu, memory, down-delay and idle), or "none"',
    docker: "custom",
    outputOnly: true,
    compose: "custom",
    pretty: "custom",
  },
  // Docker's API derives it from the whole request.
  dockerForm: { flag: null, docker: null, compose: null, pretty: null },
} as const;

const TASK_ROWS = {
  container: "nested",
  limits: "nested",
  reservations: "nested",
  restart: "nested",
  placement: "nested",
  oneOff: { flag: null, docker: null, compose: null, pretty: null },
  composeLifecycle: { flag: null, docker: null, compose: "custom", pretty: null },
  volumeRenewal: { flag: null, docker: null, compose: null, pretty: null },
  discovery: { flag: null, docker: null, compose: "custom", pretty: null },
  forceUpdate: { flag: "custom", docker: "custom", compose: null, pretty: null },
  networks: { flag: "custom", docker: "custom", compose: "custom", pretty: "custom" },
  networkOf: { flag: null, docker: null, compose: "custom", pretty: null },
} as const;

const ENDPOINT_ROWS = {
  mode: {
    type: "endpointMode",
    flag: "--endpoint-mode <string>",
    help: 'Endpoint mode (vip or dnsrr) (default "vip")',
    docker: "Mode",
    always: true,
    compose: "deploy.endpoint_mode",
    pretty: "custom",
  },
  bypassFirewall: {
    type: "boolean",
    flag: "--bypass-firewall",
    help: "Open the published ports to everyone, whatever ufw or firewalld allows",
    docker: "BypassFirewall",
    compose: "x-tsswarm.bypass_firewall",
    pretty: "Bypass firewall",
  },
  ports: { flag: "custom", docker: "custom", compose: "custom", pretty: "custom" },
} as const;

export const SERVICE: Section<ServiceSpec, typeof SERVICE_ROWS> = {
  rows: SERVICE_ROWS,
  empty: ServiceSpec.create(),
  get: (spec) => spec,
  set: (spec, change) => normalizeServiceSpec({ ...spec, ...change }),
};

export const TASK: Section<TaskSpec, typeof TASK_ROWS> = {
  rows: TASK_ROWS,
  empty: TaskSpec.create(),
  get: (spec) => spec.task,
  set: (spec, change) => ({ ...spec, task: normalizeTaskSpec({ ...spec.task, ...change }) }),
};

export const ENDPOINT: Section<EndpointSpec, typeof ENDPOINT_ROWS> = {
  rows: ENDPOINT_ROWS,
  empty: EndpointSpec.create(),
  get: (spec) => spec.endpoint,
  set: (spec, change) => ({ ...spec, endpoint: { ...spec.endpoint, ...change } }),
};
