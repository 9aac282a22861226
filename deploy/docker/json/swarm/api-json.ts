// Services, tasks and nodes as the Engine API returns them: the output of `inspect`, adapted to what Docker's
// clients expect. Pure.

import { NS_PER_MS } from "../../../../proto/base/units.ts";
import { EndpointSpec_Mode, type IpamConfig } from "../../../../proto/gen/specs.ts";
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
import { VOLUME_DRIVER } from "../../../../proto/model/volume/volume.ts";
import { VNI_OPTION } from "../network.ts";
import { metaFields, nodeJson, serviceJson, taskJson } from "../objects.ts";
import { serviceSpecJson } from "../spec.ts";
import { type JsonObject, type Json, compact } from "../value.ts";
import { apiSpecJson, apiTaskSpecJson, withInsertedDefaults } from "./api-spec.ts";
import type { DockerForm } from "./docker-form.ts";
import { mergeJson, withValueAt } from "./json-paths.ts";

const PLUGINS: readonly Json[] = Object.entries({
  Log: LOG_DRIVERS,
  Network: [BRIDGE_DRIVER, HOST_DRIVER, MACVLAN_DRIVER, NULL_DRIVER, OVERLAY_DRIVER],
  Volume: [VOLUME_DRIVER],
}).flatMap(([Type, names]) => names.map((Name) => ({ Type, Name })));

export function apiServiceJson(
  service: NormalizedService,
  { withDefaults }: { readonly withDefaults: boolean },
): JsonObject {
  const { spec } = service;
  const shown = serviceJson(service, apiSpecJson) as JsonObject & { readonly Spec: JsonObject };
  const { Spec } = shown;
  const json = withDefaults ? { ...shown, Spec: withInsertedDefaults(Spec) } : shown;
  // Docker allocates an endpoint only for a service that has ports or virtual IPs.
  const { mode, ports } = spec.endpoint;
  const hasEndpoint = ports.length > 0 || (mode === EndpointSpec_Mode.VIP && spec.task.networks.length > 0);
  return mergeJson(
    withValueAt(json, ["Endpoint", "Spec"], hasEndpoint ? (Spec["EndpointSpec"] ?? {}) : {}),
    jobFields(service),
  ) as JsonObject;
}

/** Go cannot parse an empty time, which a scheduled job has before its first run. */
function jobFields({ jobStatus }: NormalizedService): Json {
  return jobStatus?.startedAtMs === 0 ? { JobStatus: { LastExecution: "0001-01-01T00:00:00Z" } } : {};
}

/** For `tsswarm inspect`, which shows every setting with its effective value. */
export function ownServiceJson(service: NormalizedService): Json {
  const specJson = (spec: NormalizedServiceSpec): Json =>
    mergeJson(serviceSpecJson(spec), { TaskTemplate: ownTemplateFields(spec.task) });
  return mergeJson(serviceJson(service, specJson), jobFields(service));
}

/** For `tsswarm inspect`. */
export function ownTaskJson(task: NormalizedTask, networks: TaskContext["networks"]): Json {
  const fields = taskFields(task, networks, (addresses) => addresses);
  return mergeJson(mergeJson(taskJson(task), { Spec: ownTemplateFields(task.spec) }), fields);
}

function ownTemplateFields({ container }: NormalizedTaskSpec): Json {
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

/** The objects that tasks refer to, keyed by network or service ID. */
export interface TaskContext {
  readonly networks: ReadonlyMap<string, NormalizedNetwork>;
  readonly forms: ReadonlyMap<string, DockerForm>;
}

export function apiTaskJson(task: NormalizedTask, { forms, networks }: TaskContext): Json {
  const edits = forms.get(task.serviceId)?.edits ?? [];
  const { NodeID, Slot, ...json } = taskJson(task, (spec) => apiTaskSpecJson(spec, edits)) as JsonObject;
  // The ingress network always has IPv6, and monitors would count a task once for each address.
  const fields = taskFields(task, networks, (addresses) => addresses.slice(0, 1));
  return mergeJson({ ...json, ...compact({ Slot, NodeID }) }, fields);
}

function taskFields(
  task: NormalizedTask,
  networks: TaskContext["networks"],
  onIngress: (addresses: readonly string[]) => readonly string[],
): Json {
  const attachments = task.networks.map(({ addresses, networkId }) => {
    const network = networks.get(networkId);
    if (network === undefined) return { Network: { ID: networkId }, Addresses: addresses };
    return { Network: attachedJson(network), Addresses: network.spec.ingress ? onIngress(addresses) : addresses };
  });
  return {
    Labels: {},
    Status: { Message: task.status.message, PortStatus: {} },
    ...(attachments.length === 0 ? {} : { NetworksAttachments: attachments }),
    Volumes: null,
  };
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

export function apiNodeJson(node: NormalizedNode, tlsInfo: Json): Json {
  const drivers = (node.description.volumeSupport?.drivers ?? []).map((Name) => ({ Type: "Volume", Name }));
  return mergeJson(nodeJson(node), {
    Description: { Engine: { Plugins: [...PLUGINS, ...drivers] }, TLSInfo: tlsInfo },
  });
}
