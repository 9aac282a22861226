// Validates a service spec and throws InvalidArgument naming the field. It does not use the store: conflicts with other
// objects are checked when the service is written.

import { SECTIONS, type Sections } from "../../../proto/fields/sections.ts";
import { typedRows } from "../../../proto/fields/table.ts";
import { rangeOf } from "../../../proto/fields/values.ts";
import {
  EndpointSpec_Mode,
  type PortConfig,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  ServiceSpec,
  type UpdateConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
  VolumePolicy,
} from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import {
  FEW_PORTS_MAX,
  PORTS_MAX,
  isIngressPort,
  printPort,
  addressPrefix,
} from "../../../proto/model/network/port.ts";
import { toSnakeCase } from "../../../proto/model/service/spec-diff.ts";
import { SERVICE_SPEC } from "../../../proto/base/size-limits.ts";
import { approximateBytes } from "../../persistence/store/size.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { parseAddress, printAddress } from "../../../proto/base/ip.ts";
import { checkBackupSchedules } from "./backups.ts";
import { checkMode } from "./mode.ts";
import { checkSpecLabels, checkName } from "./names.ts";
import { checkAttachments } from "./attachments.ts";
import { checkRoutes } from "./routes.ts";
import { checkTask } from "./task.ts";
import {
  type Field,
  checkEnum,
  checkList,
  checkNumber,
  checkText,
  checkUnique,
  fieldError,
  invalidField,
} from "./fields.ts";
import { checkScrub } from "./scrub.ts";
import { checkAutoscalePolicy } from "./autoscale.ts";
import { checkMaxLoss } from "../../../proto/model/volume/stack-failover.ts";

/** Maximum encoded size of a spec. Every task stores part of it, and a service stores two specs. */
export const SPEC_BYTES_MAX: number = SERVICE_SPEC.max;

/**
 * Passes write only what fits in a transaction by its estimated size, which for a port is several times the encoded
 * size. One step of a deployment holds up to seven copies of the ports.
 */
const ESTIMATE_MAX = 165_000;
/** Nodes report host ports with their names, and the dispatcher accepts no longer ones. */
const PORT_NAME_MAX = 64;

/** Selected once, because searching the table would be half the cost of validating a spec. */
const NUMBERS = (Object.keys(SECTIONS) as readonly (keyof Sections)[]).map((name) => {
  const { empty, get, rows } = SECTIONS[name];
  return {
    name,
    empty,
    get,
    numbers: typedRows(rows).filter(([, { type }]) => type === "integer" || type === "duration"),
  };
});

/** Throws InvalidArgument for the first invalid field. */
export function validateServiceSpec(spec: NormalizedServiceSpec): void {
  if (spec.task.oneOff !== undefined) throw fieldError("task.one_off", 'only "service run" creates a one-off job');
  checkName({ path: "name", value: spec.name });
  checkSpecLabels({ path: "labels", value: spec.labels });
  checkRanges(spec);
  checkMode(spec);
  checkAutoscalePolicy(spec.autoscale);
  checkTask({ path: "task", value: spec.task });
  checkPorts({ path: "endpoint.ports", value: spec.endpoint.ports });
  checkEndpointMode(spec);
  checkRoutes(spec);
  checkBackupSchedules({ path: "backups", value: backupSchedulesOf(spec) });
  if (spec.failover !== undefined) checkMaxLoss(spec.failover.maxLossMs);
  if (spec.scrub !== undefined) checkScrub({ path: "scrub", value: spec.scrub });
  checkAttachments({ path: "task.networks", value: spec.task.networks }, spec);
  checkUpdateConfig({ path: "update", value: spec.update });
  checkUpdateConfig({ path: "rollback", value: spec.rollback });
  checkEnum({ path: "on_volume_unavailable", value: spec.onVolumeUnavailable ?? VolumePolicy.DEFAULT }, VolumePolicy);
  const bytes = ServiceSpec.encode(spec).finish().byteLength;
  if (bytes > SPEC_BYTES_MAX)
    throw fieldError("", `the service spec is ${bytes} bytes; the maximum is ${SPEC_BYTES_MAX}: shorten env or labels`);
  if (spec.endpoint.ports.length > FEW_PORTS_MAX && approximateBytes(spec) > ESTIMATE_MAX)
    throw fieldError(
      "",
      `the service spec is too large for ${spec.endpoint.ports.length} ports: publish fewer, or shorten env or labels`,
    );
}

function checkPorts(ports: Field<readonly PortConfig[]>): void {
  checkList(ports, PORTS_MAX, checkPort);
  const published = ports.value.filter((port) => port.publishedPort !== 0);
  const everywhere = new Set(published.filter(({ hostIp }) => hostIp === undefined).map(printPort));
  checkUnique(
    { path: ports.path, value: published },
    (port) => (everywhere.has(printPort(port)) ? "" : addressPrefix(port)) + printPort(port),
    (key) => `duplicate published port provided: ${key} is published twice`,
  );
}

function checkPort({ path, value: port }: Field<PortConfig>): void {
  checkText({ path: `${path}.name`, value: port.name }, PORT_NAME_MAX);
  checkEnum({ path: `${path}.protocol`, value: port.protocol }, PortConfig_Protocol);
  checkEnum({ path: `${path}.publish_mode`, value: port.publishMode }, PortConfig_PublishMode);
  checkNumber({ path: `${path}.target_port`, value: port.targetPort }, { min: 1, max: 65_535 });
  checkNumber({ path: `${path}.published_port`, value: port.publishedPort }, { min: 0, max: 65_535 });
  if (port.hostIp !== undefined) checkHostIp({ path: `${path}.host_ip`, value: port.hostIp }, port);
}

function checkHostIp(field: Field<string>, port: PortConfig): void {
  const ip = parseAddress(field.value);
  if (ip === undefined || ip.address === 0n || printAddress(ip) !== field.value)
    throw invalidField(field, "it must be one IP address in its shortest form, such as 127.0.0.1 or ::1");
  if (isIngressPort(port)) throw invalidField(field, "a port on one address needs mode=host");
  if (ip.bits === 128 && port.protocol === PortConfig_Protocol.SCTP)
    throw invalidField(field, "an SCTP port needs an IPv4 address");
}

function checkEndpointMode({ endpoint }: NormalizedServiceSpec): void {
  checkEnum({ path: "endpoint.mode", value: endpoint.mode }, EndpointSpec_Mode);
  const port = endpoint.ports.find(isIngressPort);
  if (endpoint.mode === EndpointSpec_Mode.DNSRR && port !== undefined)
    throw fieldError(
      "endpoint.mode",
      `port published with ingress mode can't be used with dnsrr mode: publish port ${port.targetPort} with mode=host, or use vip`,
    );
}

/**
 * Checks every integer and duration of a service spec against its range in the field table (proto/fields). Throws
 * InvalidArgument for the first number that is out of range.
 */
function checkRanges(spec: NormalizedServiceSpec): void {
  const mode = toSnakeCase(spec.mode.$case);
  const prefixes: Readonly<Record<keyof Sections, string>> = {
    service: "",
    mode: `${mode}.`,
    schedule: `${mode}.schedule.`,
    task: "task.",
    container: "task.container.",
    health: "task.container.healthcheck.",
    limits: "task.limits.",
    reservations: "task.reservations.",
    restart: "task.restart.",
    placement: "task.placement.",
    update: "update.",
    rollback: "rollback.",
    endpoint: "endpoint.",
  };
  for (const { empty, get, name, numbers } of NUMBERS) {
    const message = get(spec);
    if (message === undefined) continue;
    for (const [key, row] of numbers) {
      const value: unknown = Reflect.get(message, key);
      if (value !== Reflect.get(empty, key))
        checkNumber({ path: prefixes[name] + toSnakeCase(key), value: Number(value) }, rangeOf(row));
    }
  }
}

/** Validates a service's update and rollback configs. Throws InvalidArgument for the first invalid field. */
function checkUpdateConfig({ path, value }: Field<UpdateConfig>): void {
  checkEnum({ path: `${path}.failure_action`, value: value.failureAction }, UpdateConfig_FailureAction);
  checkEnum({ path: `${path}.order`, value: value.order ?? UpdateConfig_Order.STOP_FIRST }, UpdateConfig_Order);
  const { maxFailureRatio } = value;
  if (!(maxFailureRatio >= 0 && maxFailureRatio <= 1))
    throw invalidField(
      { path: `${path}.max_failure_ratio`, value: maxFailureRatio },
      "it must be a number from 0 to 1",
    );
}
