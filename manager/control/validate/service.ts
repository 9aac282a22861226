// Validates a service spec and throws InvalidArgument naming the field. It does not use the store: conflicts with other
// objects are checked when the service is written.

import {
  EndpointSpec_Mode,
  type PortConfig,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  ServiceSpec,
  VolumePolicy,
} from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { FEW_PORTS_MAX, PORTS_MAX, isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import { approximateBytes } from "../../store/size.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { checkBackupSchedules } from "./backups.ts";
import { checkMode } from "./mode.ts";
import { checkSpecLabels, checkName } from "./names.ts";
import { checkAttachments } from "./attachments.ts";
import { checkRanges } from "./ranges.ts";
import { checkRoutes } from "./routes.ts";
import { checkTask } from "./task.ts";
import { checkUpdateConfig } from "./update.ts";
import { type Field, checkEnum, checkList, checkNumber, checkText, checkUnique, fieldError } from "./fields.ts";
import { checkAutoscalePolicy } from "./autoscale.ts";

/** Maximum encoded size of a spec. Every task stores part of it, and a service stores two specs. */
export const SPEC_BYTES_MAX = 131_072;

/**
 * Passes write only what fits in a transaction by its estimated size, which for a port is several times the encoded
 * size. One step of a deployment holds up to seven copies of the ports.
 */
const ESTIMATE_MAX = 165_000;
/** Nodes report host ports with their names, and the dispatcher accepts no longer ones. */
const PORT_NAME_MAX = 64;

/** Throws InvalidArgument for the first invalid field. */
export function validateServiceSpec(spec: NormalizedServiceSpec): void {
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
  checkUnique(
    { path: ports.path, value: published },
    printPort,
    (key) => `duplicate published port provided: ${key} is published twice`,
  );
}

function checkPort({ path, value: port }: Field<PortConfig>): void {
  checkText({ path: `${path}.name`, value: port.name }, PORT_NAME_MAX);
  checkEnum({ path: `${path}.protocol`, value: port.protocol }, PortConfig_Protocol);
  checkEnum({ path: `${path}.publish_mode`, value: port.publishMode }, PortConfig_PublishMode);
  checkNumber({ path: `${path}.target_port`, value: port.targetPort }, { min: 1, max: 65_535 });
  checkNumber({ path: `${path}.published_port`, value: port.publishedPort }, { min: 0, max: 65_535 });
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
