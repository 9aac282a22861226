// Reads a service's spec from Docker's JSON. The managers validate the result. Only Docker's fields are read, and an
// update keeps the others unchanged. Pure.

import { ROLLBACK } from "../../../../proto/fields/rollback.ts";
import { ENDPOINT, SERVICE } from "../../../../proto/fields/service.ts";
import { UPDATE } from "../../../../proto/fields/update.ts";
import {
  type PortConfig,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  type UpdateConfig,
  UpdateConfig_Order,
} from "../../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { readMessage } from "../field-json.ts";
import type { Fields } from "../fields.ts";
import { readTaskSpec } from "./read-task.ts";
import { UINT32, unlessDefault } from "./read-values.ts";

/** Throws InvalidArgument, naming the field. */
export function readServiceSpec(service: Fields): NormalizedServiceSpec {
  const endpoint = service.object("EndpointSpec");
  const spec = normalizeServiceSpec(
    readMessage(SERVICE, service, {
      task: readTaskSpec(service),
      mode: readMode(service),
      update: readMessage(UPDATE, service.object("UpdateConfig"), readParallelism(service, "UpdateConfig")),
      rollback: readMessage(ROLLBACK, service.object("RollbackConfig"), readParallelism(service, "RollbackConfig")),
      endpoint: readMessage(ENDPOINT, endpoint, { ports: endpoint.objects("Ports").map(readPort) }),
    }),
  );
  return isJob(spec)
    ? { ...spec, update: withoutStopFirst(spec.update), rollback: withoutStopFirst(spec.rollback) }
    : spec;
}

/** Jobs have no update settings, but `insertDefaults` gives them the defaults, which a client may send back. */
function withoutStopFirst(config: UpdateConfig): UpdateConfig {
  return config.order === UpdateConfig_Order.STOP_FIRST ? { ...config, order: undefined } : config;
}

function readMode(service: Fields): NormalizedServiceSpec["mode"] {
  const mode = service.object("Mode");
  const [name = "Replicated", second] = ["Replicated", "Global", "ReplicatedJob", "GlobalJob"].filter((key) =>
    mode.has(key),
  );
  if (second !== undefined)
    throw service.invalid("Mode", `a service can have only one mode, not ${name} and ${second}`);
  const settings = mode.object(name);
  const count = (key: string, fallback: number): number =>
    settings.has(key) ? settings.integer(key, UINT32) : fallback;
  if (name === "Replicated") return { $case: "replicated", value: { replicas: count("Replicas", 1) } };
  if (name === "Global") return { $case: "global", value: {} };
  if (name === "GlobalJob") return { $case: "globalJob", value: { schedule: undefined } };
  const maxConcurrent = count("MaxConcurrent", 1);
  return {
    $case: "replicatedJob",
    value: { maxConcurrent, totalCompletions: count("TotalCompletions", maxConcurrent), schedule: undefined },
  };
}

/** In a config that is present, a missing Parallelism is 0 (all tasks at once), as in Docker. */
function readParallelism(service: Fields, key: string): { readonly parallelism: number | undefined } {
  if (!service.has(key)) return { parallelism: undefined };
  return { parallelism: unlessDefault(service.object(key).integer("Parallelism", UINT32), DEFAULTS.updateParallelism) };
}

function readPort(port: Fields): PortConfig {
  const { SCTP, TCP, UDP } = PortConfig_Protocol;
  const { HOST, INGRESS } = PortConfig_PublishMode;
  return {
    name: port.string("Name"),
    protocol: port.choice("Protocol", { "": TCP, tcp: TCP, udp: UDP, sctp: SCTP }, { ignoreCase: true }),
    targetPort: port.integer("TargetPort", UINT32),
    publishedPort: port.integer("PublishedPort", UINT32),
    publishMode: port.choice("PublishMode", { "": INGRESS, ingress: INGRESS, host: HOST }, { ignoreCase: true }),
    hostIp: undefined,
    keptOpen: undefined,
    behindFirewall: undefined,
  };
}
