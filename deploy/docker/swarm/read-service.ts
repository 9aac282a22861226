// A service's spec from Docker's JSON. Pure; the managers check what it says. It reads Docker's fields alone: an update leaves what is
// not read here as it is.

import {
  type EndpointSpec,
  EndpointSpec_Mode,
  type PortConfig,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  ServiceSpec,
  UpdateConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
} from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { type WholeServiceSpec, wholeServiceSpec } from "../../../proto/model/objects.ts";
import type { Fields } from "../fields.ts";
import { readTaskSpec } from "./read-task.ts";
import { UINT32, unlessDefault } from "./read-values.ts";

/** Throws InvalidArgument, naming the field. */
export function readServiceSpec(service: Fields): WholeServiceSpec {
  return wholeServiceSpec(
    ServiceSpec.create({
      name: service.string("Name"),
      labels: service.stringMap("Labels"),
      task: readTaskSpec(service),
      mode: readMode(service),
      update: readUpdateConfig(service, "UpdateConfig"),
      rollback: readUpdateConfig(service, "RollbackConfig"),
      endpoint: readEndpoint(service.object("EndpointSpec")),
    }),
  );
}

function readMode(service: Fields): WholeServiceSpec["mode"] {
  const mode = service.object("Mode");
  const [name = "Replicated", second] = ["Replicated", "Global", "ReplicatedJob", "GlobalJob"].filter((key) =>
    mode.has(key),
  );
  if (second !== undefined) throw service.invalid("Mode", `a service has one mode, not ${name} and ${second}`);
  const settings = mode.object(name);
  const count = (key: string, unsaid: number): number => (settings.has(key) ? settings.integer(key, UINT32) : unsaid);
  if (name === "Replicated") return { $case: "replicated", value: { replicas: count("Replicas", 1) } };
  if (name === "Global") return { $case: "global", value: {} };
  if (name === "GlobalJob") return { $case: "globalJob", value: { schedule: undefined } };
  const maxConcurrent = count("MaxConcurrent", 1);
  return {
    $case: "replicatedJob",
    value: { maxConcurrent, totalCompletions: count("TotalCompletions", maxConcurrent), schedule: undefined },
  };
}

function readUpdateConfig(service: Fields, key: string): UpdateConfig | undefined {
  if (!service.has(key)) return undefined;
  const config = service.object(key);
  const { CONTINUE, PAUSE, ROLLBACK } = UpdateConfig_FailureAction;
  const { START_FIRST, STOP_FIRST } = UpdateConfig_Order;
  return UpdateConfig.create({
    parallelism: unlessDefault(config.integer("Parallelism", UINT32), DEFAULTS.updateParallelism),
    delayMs: config.durationMs("Delay"),
    monitorMs: unlessDefault(config.durationMs("Monitor") || DEFAULTS.updateMonitorMs, DEFAULTS.updateMonitorMs),
    failureAction: config.choice("FailureAction", { "": PAUSE, pause: PAUSE, continue: CONTINUE, rollback: ROLLBACK }),
    maxFailureRatio: config.number("MaxFailureRatio"),
    order: config.choice("Order", { "": undefined, "stop-first": STOP_FIRST, "start-first": START_FIRST }),
  });
}

function readEndpoint(endpoint: Fields): EndpointSpec {
  const { DNSRR, VIP } = EndpointSpec_Mode;
  return {
    mode: endpoint.choice("Mode", { "": VIP, vip: VIP, dnsrr: DNSRR }),
    ports: endpoint.objects("Ports").map(readPort),
  };
}

function readPort(port: Fields): PortConfig {
  const { SCTP, TCP, UDP } = PortConfig_Protocol;
  const { HOST, INGRESS } = PortConfig_PublishMode;
  return {
    name: port.string("Name"),
    protocol: port.choice("Protocol", { "": TCP, tcp: TCP, udp: UDP, sctp: SCTP }),
    targetPort: port.integer("TargetPort", UINT32),
    publishedPort: port.integer("PublishedPort", UINT32),
    publishMode: port.choice("PublishMode", { "": INGRESS, ingress: INGRESS, host: HOST }),
  };
}
