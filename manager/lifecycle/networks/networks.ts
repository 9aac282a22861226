// Creates, lists, inspects and removes networks. Subnets, gateways and the VNI are allocated in the transaction that
// creates the network, so the caller sees any allocation error.

import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type {
  CreateNetworkRequest,
  CreateNetworkResponse,
  ListNetworksResponse,
  ListRequest,
  NetworkDetails,
  PruneNetworksResponse,
  RemoveResponse,
} from "../../../proto/gen/control.ts";
import { Network } from "../../../proto/gen/objects.ts";
import { NetworkSpec } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { BRIDGE_DRIVER, OVERLAY_DRIVER } from "../../../proto/model/network/driver.ts";
import { isEncrypted } from "../../../proto/model/network/encryption.ts";
import { type NormalizedNetwork, normalizeNetwork } from "../../../proto/model/objects.ts";
import { DEFAULT_BRIDGE } from "../../../proto/model/task/networks.ts";
import { allocateSubnets, poolsOf } from "../../mechanisms/addresses/subnets.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { isPredefined, networkPruneFilters, selectNetworks } from "../../../proto/model/network/filters.ts";
import { compileFilters } from "../../../proto/model/filters.ts";
import { checkNetworkEncryption, encryptionWarnings } from "./encryption.ts";
import { noEffectWarnings } from "./no-effect.ts";
import { networkTasks, servicesOn, usageOf, usageWarnings, userOf } from "./usage.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { resolve } from "../../mechanisms/calls/resolve.ts";
import { compareText } from "../../../proto/base/text.ts";
import { mtuOf, validateNetworkSpec } from "../../mechanisms/validation/network.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

export interface NetworkDeps {
  readonly store: Store;
  readonly random: Random;
}

const TASKS_MAX = 1_000;

/**
 * Throws InvalidArgument for an invalid spec, AlreadyExists for a duplicate name and ResourceExhausted if no subnet is
 * free.
 */
export async function createNetwork(
  { random, store }: NetworkDeps,
  request: CreateNetworkRequest,
): Promise<CreateNetworkResponse> {
  if (request.spec === undefined) throw fieldError("spec", "a network needs a spec");
  const spec = { ...request.spec, driver: request.spec.driver || OVERLAY_DRIVER };
  const id = newId(random);
  if (spec.ingress) {
    const [present] = store
      .view()
      .networks.all()
      .filter((network) => network.spec.ingress);
    throw fieldError(
      "ingress",
      `ingress network (${present?.spec.name ?? "ingress"}) is already present: it is created with the cluster`,
    );
  }
  validateNetworkSpec(spec);
  await store.update((tx) => addNetwork(tx, id, spec));
  return {
    network: findNetwork(store.view(), id),
    warnings: [...noEffectWarnings(spec), ...encryptionWarnings(store.view(), spec)],
  };
}

/** The spec must already be validated. */
export function addNetwork(tx: WriteTx, id: string, spec: NetworkSpec): void {
  if (tx.networks.byName(spec.name).length > 0)
    throw new SwarmError("AlreadyExists", `network with name ${spec.name} already exists`);
  checkNetworkEncryption(tx, spec);
  const allotment = allocateSubnets(tx, spec, poolsOf(tx));
  tx.networks.create(normalizeNetwork({ ...Network.create({ id, mtu: mtuOf(spec) }), spec, ...allotment }));
}

export function* listNetworks(view: ReadTx, { filters }: ListRequest): Generator<ListNetworksResponse> {
  const isUnused = ({ id }: NormalizedNetwork): boolean => userOf(view, id) === undefined;
  const networks = selectNetworks(view.networks.all(), { filters, isUnused });
  const sorted = networks.sort((a, b) => compareText(a.spec.name, b.spec.name));
  for (const page of paginate(sorted, Network)) yield { networks: [...page] };
}

export function getNetwork(view: ReadTx, ref: string): NetworkDetails {
  const network = findNetwork(view, ref);
  const tasks = networkTasks(view, network.id);
  return {
    network,
    services: [...servicesOn(view, network)].sort((a, b) => compareText(a.spec.name, b.spec.name)),
    tasks: tasks.slice(0, TASKS_MAX),
    tasksOmitted: Math.max(0, tasks.length - TASKS_MAX),
    use: usageOf(view, network),
    warnings: usageWarnings(view, network),
    encrypted: isEncrypted(network.spec, view.clusters.all()[0]?.spec),
  };
}

/** Stands for the default bridge of every node. It is not stored or listed. Docker's CLI needs its creation time. */
function defaultBridge(view: ReadTx): NormalizedNetwork {
  const spec = NetworkSpec.create({ name: DEFAULT_BRIDGE, driver: BRIDGE_DRIVER });
  return normalizeNetwork({ ...Network.create({ id: DEFAULT_BRIDGE }), spec, meta: view.clusters.all()[0]?.meta });
}

/** Finds a network by ID, name or ID prefix. */
export function findNetwork(view: ReadTx, ref: string): NormalizedNetwork {
  return resolve(ref, {
    noun: "network",
    byId: (id) => (id === DEFAULT_BRIDGE ? defaultBridge(view) : view.networks.get(id)),
    byName: (name) => view.networks.byName(name),
    all: () => view.networks.all(),
  });
}

/** Throws FailedPrecondition if the network is in use and PermissionDenied if it is predefined. */
export async function removeNetwork({ store }: NetworkDeps, ref: string): Promise<RemoveResponse> {
  const { id } = findNetwork(store.view(), ref);
  await store.update((tx) => dropNetwork(tx, id));
  return { id };
}

export function dropNetwork(tx: WriteTx, id: string): void {
  const network = findNetwork(tx, id);
  const { name } = network.spec;
  if (isPredefined(network))
    throw new SwarmError("PermissionDenied", `${name} is a pre-defined network and cannot be removed`);
  const user = userOf(tx, id);
  if (user !== undefined) throw preconditionError(`network ${name} is in use by ${user.text}`, user.reason);
  tx.networks.remove(id);
}

/** Removes the unused networks that match the filters. Usage is checked in the same transaction. */
export async function pruneNetworks({ store }: NetworkDeps, { filters }: ListRequest): Promise<PruneNetworksResponse> {
  const removed = await store.update((tx) => {
    const holds = compileFilters(filters, networkPruneFilters(tx.atMs));
    const unused = tx.networks
      .all()
      .filter((network) => !isPredefined(network) && userOf(tx, network.id) === undefined);
    const gone = unused.filter(holds).slice(0, PRUNED_MAX);
    for (const { id } of gone) tx.networks.remove(id);
    return gone.map(({ spec }) => spec.name);
  });
  return { removed: removed.sort(compareText) };
}

/** The limit for one transaction. Another call removes more. */
const PRUNED_MAX = 100;
