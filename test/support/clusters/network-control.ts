// The control API over an in-memory store with one node, for tests of networks and the services on them.

import assert from "node:assert/strict";
import { missingNetworks } from "../../../manager/mechanisms/allocator/predefined-networks.ts";
import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { createControl } from "../../../manager/control/create-control.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import { NodeDescription, type Service } from "../../../proto/gen/objects.ts";
import {
  EndpointSpec,
  EndpointSpec_Mode,
  IpamConfig,
  NetworkAttachmentConfig,
  NetworkSpec,
  PortConfig,
} from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { CallOptions, Client } from "../../../proto/rpc/methods.ts";
import { addCluster, addNode, memoryStore, webSpec } from "../manager/cluster-state.ts";
import { ManualClock } from "../time/manual-clock.ts";
import { leaderDefaults } from "./leader-defaults.ts";

export const LOCAL: CallContext = { caller: { kind: "local" }, signal: new AbortController().signal };

/** Wraps the API as the CLI's client. `afterCall` runs after each call returns. */
export function clientOf(control: ClusterControl, afterCall: () => void = () => undefined): Client<ControlService> {
  const handlers = Object.entries(control as Record<string, (request: never, context: CallContext) => unknown>);
  const methods = handlers.map(([name, handler]) => [
    name,
    (request: never, { signal }: CallOptions) => {
      const answer = handler(request, { ...LOCAL, signal });
      return answer instanceof Promise ? answer.finally(afterCall) : answer;
    },
  ]);
  return Object.fromEntries(methods) as Client<ControlService>;
}

export async function set(): Promise<{ readonly store: Store; readonly control: ClusterControl }> {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  await addCluster(store);
  await addNode(store, "n1", {
    description: {
      ...NodeDescription.create({ hostname: "m1" }),
      dataPath: { addr: "", mtu: 1_500, segmentsTunnels: true, subnets: ["0.0.0.0/0", "192.168.7.0/24"] },
    },
  });
  let ids = 0;
  await store.update((tx) => {
    for (const network of missingNetworks(tx, () => `builtin${(ids += 1)}`)) tx.networks.create(network);
  });
  const control = createControl({
    ...leaderDefaults(),
    store,
    clock,
    random: seededRandom(5),
    members: () => [],
    rotateTokens: (rootCa) => rootCa,
    streams: { connect: () => assert.fail("no stream is wanted here") },
  });
  return { store, control };
}

export function refusal(code: string, message: string | RegExp): (error: unknown) => boolean {
  return (error) => {
    assert.ok(error instanceof SwarmError, String(error));
    assert.equal(error.code, code);
    if (typeof message === "string") assert.equal(error.message, message);
    else assert.match(error.message, message);
    return true;
  };
}

export function spec(name: string, change: Partial<NetworkSpec> = {}): NetworkSpec {
  return { ...NetworkSpec.create({ name, driver: "overlay" }), ...change };
}

export function ipam(subnet: string, change: Partial<IpamConfig> = {}): Pick<NetworkSpec, "ipam"> {
  return { ipam: [{ ...IpamConfig.create({ subnet }), ...change }] };
}

export async function make(control: ClusterControl, name: string, change: Partial<NetworkSpec> = {}): Promise<string> {
  const { network } = await control.createNetwork({ spec: spec(name, change) }, LOCAL);
  return network?.id ?? "";
}

export interface ServiceNetworking {
  readonly places?: readonly Partial<NetworkAttachmentConfig>[];
  readonly ports?: readonly Partial<PortConfig>[];
  readonly mode?: EndpointSpec_Mode;
  readonly sysctls?: Readonly<Record<string, string>>;
}

export function web(
  name: string,
  { mode = EndpointSpec_Mode.VIP, places: attachments = [], ports = [], sysctls = {} }: ServiceNetworking,
): NormalizedServiceSpec {
  const whole = webSpec();
  const networks = attachments.map((attachment) => ({ ...NetworkAttachmentConfig.create(), ...attachment }));
  const endpoint = {
    ...EndpointSpec.create({ mode }),
    ports: ports.map((port) => ({ ...PortConfig.create(), ...port })),
  };
  return {
    ...whole,
    name,
    endpoint,
    task: { ...whole.task, networks, container: { ...whole.task.container, sysctls } },
  };
}

export async function create(control: ClusterControl, name: string, asked: ServiceNetworking): Promise<Service> {
  const { service } = await control.createService({ spec: web(name, asked) }, LOCAL);
  assert.ok(service);
  return service;
}
