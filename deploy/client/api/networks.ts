// Calls for networks of both scopes. The daemon merges the scopes and resolves names. Cluster networks use gRPC where it adds something:
// the tasks of all nodes, warnings, and the user's name in the cluster's history.

import { unlessCode } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning, splitWarnings } from "../../../proto/base/warning.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import type { NetworkSpec } from "../../../proto/gen/specs.ts";
import { HOST_DRIVER, NULL_DRIVER } from "../../../proto/model/network/driver.ts";
import { normalizeNetwork } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { checkAuxiliaryUnassigned } from "../../../proto/model/network/ipam.ts";
import { type ListedNetwork, networkMetadataJson, networkJson } from "../../docker/json/network.ts";
import type { Json } from "../../docker/json/value.ts";
import { OWN_FORM, filtersQuery } from "./query.ts";
import { type Transports, isManager } from "../transport/transports.ts";

/** The daemon waits up to a minute for stopping tasks before it rejects a removal. */
const REMOVE_TIMEOUT_MS = 90_000;

export class NetworkClient {
  readonly #transports: Transports;

  constructor(transports: Transports) {
    this.#transports = transports;
  }

  /** With `clusterView`, a manager lists the cluster's predefined networks instead of its own, and fails if there is no leader. */
  async list(
    filters: readonly Filter[],
    { clusterView }: { readonly clusterView: boolean },
  ): Promise<readonly ListedNetwork[]> {
    const http = await this.#transports.http();
    return http.call("GET /networks", {
      query: { filters: filtersQuery(filters), "cluster-view": clusterView, ...OWN_FORM },
    });
  }

  async inspect(
    ref: string,
    options: { readonly verbose: boolean },
  ): Promise<{ readonly json: Json; readonly warnings: readonly WarningText[] }> {
    const { control, http, signal } = this.#transports;
    const clusterRef = await this.#clusterRef(ref);
    if (clusterRef === undefined)
      return { json: await (await http()).call("GET /networks/{ref}", { ...on(ref), query: OWN_FORM }), warnings: [] };
    const details = await (await control()).getNetwork({ ref: clusterRef }, { signal });
    const omitted =
      details.tasksOmitted > 0 ? [asWarning("list-truncated", `${details.tasksOmitted} more tasks are not shown`)] : [];
    return { json: networkJson(details, options), warnings: [...details.warnings, ...omitted] };
  }

  /** The scope defaults to swarm on a manager. Elsewhere it follows from the driver, as in Docker. */
  async create(
    spec: NetworkSpec,
    { auxiliary, scope }: { readonly auxiliary: Readonly<Record<string, string>>; readonly scope: string | undefined },
  ): Promise<{ readonly id: string; readonly warnings: readonly WarningText[] }> {
    const { control, http, signal } = this.#transports;
    if (scope === "local" || !(await isManager(this.#transports))) {
      const { Id, Warning = "" } = await (
        await http()
      ).call("POST /networks/create", { body: requestJson(spec, auxiliary, scope) });
      return { id: Id, warnings: splitWarnings(Warning, "\n") };
    }
    checkAuxiliaryUnassigned(spec, auxiliary);
    const { network, warnings } = await (await control()).createNetwork({ spec }, { signal });
    return { id: network?.id ?? "", warnings };
  }

  async remove(ref: string): Promise<void> {
    const { control, http, signal } = this.#transports;
    const clusterRef = await this.#clusterRef(ref);
    if (clusterRef === undefined) await (await http()).send("DELETE /networks/{ref}", on(ref));
    else await (await control()).removeNetwork({ ref: clusterRef }, { signal, timeoutMs: REMOVE_TIMEOUT_MS });
  }

  /** Returns the names of the removed networks. */
  async prune(filters: readonly Filter[]): Promise<readonly string[]> {
    const http = await this.#transports.http();
    const pruned = await http.call("POST /networks/prune", { query: { filters: filtersQuery(filters) } });
    return pruned.NetworksDeleted ?? [];
  }

  /** `endpoint` is an EndpointConfig in Docker's JSON. */
  async connect(ref: string, container: string, endpoint: object): Promise<void> {
    const body = { Container: container, EndpointConfig: endpoint };
    await (await this.#transports.http()).send("POST /networks/{ref}/connect", { ...on(ref), body });
  }

  async disconnect(ref: string, container: string): Promise<void> {
    const body = { Container: container };
    await (await this.#transports.http()).send("POST /networks/{ref}/disconnect", { ...on(ref), body });
  }

  /** Returns the reference to use with the cluster's API, or undefined if this node answers for the network. */
  async #clusterRef(ref: string): Promise<string | undefined> {
    if (!(await isManager(this.#transports))) return undefined;
    const http = await this.#transports.http();
    const found = await http.call("GET /networks/{ref}", on(ref)).catch(unlessCode("NotFound"));
    // The HTTP API also reports "not found" when there is no leader. The cluster's API tells the two apart.
    if (found === undefined) return ref;
    if (found.Scope === "swarm") return found.Id;
    return found.Driver === HOST_DRIVER || found.Driver === NULL_DRIVER ? found.Name : undefined;
  }
}

/** Lists only the networks in the cluster's store. */
export async function listClusterNetworks(
  { control, signal }: Pick<Transports, "control" | "signal">,
  filters: readonly Filter[],
): Promise<readonly ListedNetwork[]> {
  const { networks } = await collectPages((await control()).listNetworks({ filters }, { signal }));
  return networks.map((network) => networkMetadataJson(normalizeNetwork(network)));
}

function on(ref: string): { readonly ref: string } {
  // An empty name would give the path of the list.
  return { ref: ref || " " };
}

function requestJson(
  spec: NetworkSpec,
  auxiliary: Readonly<Record<string, string>>,
  scope: string | undefined,
): object {
  const subnets = spec.ipam.map(({ gateway, ipRange, subnet }) => ({
    Subnet: subnet,
    IPRange: ipRange,
    Gateway: gateway,
  }));
  return {
    Name: spec.name,
    Driver: spec.driver,
    Scope: scope,
    Internal: spec.internal,
    Attachable: spec.attachable,
    Ingress: spec.ingress,
    EnableIPv6: spec.ipv6,
    Options: spec.options,
    Labels: spec.labels,
    IPAM: { Options: spec.ipamOptions?.values, Config: [...subnets, { AuxiliaryAddresses: auxiliary }] },
  };
}
