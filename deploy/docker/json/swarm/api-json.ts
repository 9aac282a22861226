// Services, tasks and nodes as the Engine API returns them: the output of `inspect`, plus the fields that Docker's
// clients expect. Pure.

import { NS_PER_MS } from "../../../../proto/base/units.ts";
import type { IpamConfig, UpdateConfig } from "../../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { LOG_DRIVERS } from "../../../../proto/model/task/log-driver.ts";
import {
  BRIDGE_DRIVER,
  HOST_DRIVER,
  MACVLAN_DRIVER,
  NULL_DRIVER,
  OVERLAY_DRIVER,
} from "../../../../proto/model/network/driver.ts";
import type {
  NormalizedNetwork,
  NormalizedNode,
  NormalizedService,
  NormalizedServiceSpec,
  NormalizedTask,
  NormalizedTaskSpec,
} from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { VOLUME_DRIVER } from "../../../../proto/model/volume/volume.ts";
import { VNI_OPTION } from "../network.ts";
import { metaFields, nodeJson, serviceJson, taskJson } from "../objects.ts";
import { type Json, compact } from "../value.ts";
import { serviceSpecJson } from "../spec.ts";

type JsonObject = Readonly<Record<string, Json>>;

const PLUGINS: Json = Object.entries({
  Log: LOG_DRIVERS,
  Network: [BRIDGE_DRIVER, HOST_DRIVER, MACVLAN_DRIVER, NULL_DRIVER, OVERLAY_DRIVER],
  Volume: [VOLUME_DRIVER],
}).flatMap(([Type, names]) => names.map((Name) => ({ Type, Name })));

/** Deep-merges `more` into `json`. */
export function mergeJson(json: Json | undefined, more: Json): Json {
  if (!isObject(json) || !isObject(more)) return more;
  return {
    ...json,
    ...Object.fromEntries(Object.entries(more).map(([key, value]) => [key, mergeJson(json[key], value)])),
  };
}

function isObject(json: Json | undefined): json is JsonObject {
  return typeof json === "object" && json !== null && !Array.isArray(json);
}

export function apiServiceJson(service: NormalizedService, { withDefaults }: { readonly withDefaults: boolean }): Json {
  const { previousSpec, spec } = service;
  return mergeJson(serviceJson(service), {
    Spec: specFields(spec, withDefaults),
    ...(previousSpec === undefined ? {} : { PreviousSpec: specFields(previousSpec, false) }),
    // Go cannot parse an empty time, which a scheduled job has before its first run.
    ...(service.jobStatus?.startedAtMs === 0 ? { JobStatus: { LastExecution: "0001-01-01T00:00:00Z" } } : {}),
  });
}

/** The spec as sent to a client that will modify it and send it back. */
export function apiSpecJson(spec: NormalizedServiceSpec): Json {
  return mergeJson(serviceSpecJson(spec), specFields(spec, false));
}

function specFields(spec: NormalizedServiceSpec, withDefaults: boolean): Json {
  // An unset order must not come back as an explicit one, because a drain treats the two differently.
  const order = (config: UpdateConfig): Json => (config.order === undefined && !withDefaults ? { Order: "" } : {});
  return {
    TaskTemplate: templateFields(spec.task),
    ...(isJob(spec) ? {} : { UpdateConfig: order(spec.update), RollbackConfig: order(spec.rollback) }),
  };
}

function templateFields({ container }: NormalizedTaskSpec): Json {
  return {
    ContainerSpec: {
      Init: container.init,
      StopGracePeriod: (container.stopGraceMs ?? DEFAULTS.stopGraceMs) * NS_PER_MS,
      DNSConfig: {},
      Isolation: "default",
      Privileges: { CredentialSpec: null, SELinuxContext: null, NoNewPrivileges: container.noNewPrivileges },
    },
    Runtime: "container",
  };
}

/** `networks` is keyed by ID. */
export function apiTaskJson(task: NormalizedTask, networks: ReadonlyMap<string, NormalizedNetwork>): Json {
  const attachments = task.networks.map(({ addresses, networkId }) => {
    const network = networks.get(networkId);
    return { Network: network === undefined ? { ID: networkId } : attachedJson(network), Addresses: addresses };
  });
  return mergeJson(taskJson(task), {
    Labels: {},
    Spec: templateFields(task.spec),
    Status: { Message: task.status.message, PortStatus: {} },
    ...(attachments.length === 0 ? {} : { NetworksAttachments: attachments }),
    Volumes: null,
  });
}

function attachedJson({ id, ipam, meta, spec, vni }: NormalizedNetwork): Json {
  const driver = { Name: spec.driver, Options: spec.options };
  return {
    ID: id,
    ...metaFields(meta),
    Spec: mergeJson(
      {
        Name: spec.name,
        Labels: spec.labels,
        DriverConfiguration: driver,
        IPAMOptions: ipamJson(spec.ipam),
        Scope: "swarm",
      },
      compact({ IPv6Enabled: spec.ipv6, Internal: spec.internal, Attachable: spec.attachable, Ingress: spec.ingress }),
    ),
    DriverState: mergeJson(driver, vni === 0 ? {} : { Options: { [VNI_OPTION]: String(vni) } }),
    IPAMOptions: ipamJson(ipam),
  };
}

function ipamJson(ipam: readonly IpamConfig[]): Json {
  const configs = ipam.map(({ gateway, ipRange, subnet }) =>
    compact({ Subnet: subnet, Range: ipRange, Gateway: gateway }),
  );
  return compact({ Driver: { Name: "default" }, Configs: configs });
}

/** `tlsInfo` is the same for every node, because the cluster's root certificate never changes. */
export function apiNodeJson(node: NormalizedNode, tlsInfo: Json): Json {
  return mergeJson(nodeJson(node), { Description: { Engine: { Plugins: PLUGINS }, TLSInfo: tlsInfo } });
}
