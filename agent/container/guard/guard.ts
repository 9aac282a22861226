// Applies the two guards that depend on a container's settings, around the calls that connect it: the source filter in
// its namespace, and its exception from the host's block of metadata services.

import { readlinkSync } from "node:fs";
import { type NetworkWorker, lacksEgressHook } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { hasErrno } from "../../../proto/base/errors.ts";
import { ipBytes, ipText, stripPrefixLength } from "../../../proto/base/ip.ts";
import type { MetadataAccess } from "../../../proto/model/network/metadata.ts";
import type { ContainerNetwork } from "../deps.ts";
import type { MetadataFilter } from "../../network/host/metadata-filter.ts";
import { NamespaceClient } from "../../network/mesh/namespace-client.ts";
import type { NetworkAttachRequest } from "../../network/request.ts";
import { dropTable } from "../../network/rule-helpers.ts";
import { recordedAccess } from "./exceptions.ts";
import { endListing } from "../../network/device/listed-route.ts";
import { isFiltered } from "../../network/guard/source-filter.ts";
import { SOURCE_TABLE, metadataBlockMessages, ownAddressMessages } from "../../network/guard/source-rules.ts";

export interface NetworkGuardOptions {
  readonly worker: NetworkWorker;
  readonly filter: MetadataFilter;
  readonly clock: Clock;
  /** Denies the access that containers have only because they predate the block. */
  readonly blocksInherited: boolean;
  /** Called once per run of a container, after its connection to a metadata service was rejected. */
  readonly onBlocked: (containerId: string) => void;
}

interface Holder {
  readonly id: string;
  readonly namespace: string | undefined;
  readonly isAllowed: boolean;
  isReported: boolean;
}

/** A previous daemon's containers keep their access this long without being resumed. */
const ADOPTION_MS = 60_000;

export class NetworkGuard {
  readonly #options: NetworkGuardOptions;
  readonly #space: NamespaceClient;
  /** By address. */
  readonly #holders: Map<string, Holder> = new Map();
  /** The namespaces that containers with the exception have joined, by their IDs. */
  readonly #joined: Map<string, string | undefined> = new Map();
  /** The containers that 0.4.0 started, which have no source filter yet. Their PIDs are known once they are resumed. */
  readonly #unfiltered: Map<string, number | undefined> = new Map();
  /** The namespaces that containers with an exemption from the filter were in, as long as some are unfiltered. */
  readonly #managed: Set<string | undefined> = new Set();
  #lacksHook: Promise<boolean> | undefined;

  constructor(options: NetworkGuardOptions) {
    this.#options = options;
    this.#space = new NamespaceClient({ worker: options.worker, path: "" });
    options.filter.onRejected = (address) => {
      const holder = this.#holders.get(address);
      if (holder?.isReported !== false) return;
      holder.isReported = true;
      options.onBlocked(holder.id);
    };
  }

  /** Call this before networking starts, so that running containers never lose their access. */
  async open(containerDirs: readonly string[], signal: AbortSignal): Promise<void> {
    const unclaimed = { id: "", namespace: undefined, isAllowed: true, isReported: true };
    for await (const { addresses, id, metadata } of recordedAccess(containerDirs)) {
      if (metadata === undefined) this.#unfiltered.set(id, undefined);
      if (this.#allows(metadata ?? "inherited"))
        for (const address of addresses.map(plain)) this.#holders.set(address, unclaimed);
    }
    await this.#publish();
    if (this.#holders.size + this.#unfiltered.size === 0) return;
    // After a kernel error, the filter's next check catches up.
    const expire = (): void => void Promise.allSettled([this.#release(unclaimed.id), this.#adoptFilters()]);
    signal.addEventListener("abort", this.#options.clock.after(ADOPTION_MS, expire), { once: true });
  }

  /** `addressesOf` returns a container's own addresses (CIDR), and none if it uses another's namespace. */
  around(
    network: ContainerNetwork,
    addressesOf: (request: NetworkAttachRequest) => readonly string[],
  ): ContainerNetwork {
    return {
      reserve: (request, signal) => network.reserve(request, signal),
      withdraw: (id, signal) => network.withdraw(id, signal),
      reconcile: (ids, signal) => network.reconcile(ids, signal),
      attach: async (request, signal) => {
        const addresses = addressesOf(request);
        this.#unfiltered.delete(request.containerId);
        await this.#beginFilter(request, addresses.map(plain));
        await this.#claim(request, addresses.map(plain));
        await network.attach(request, signal);
      },
      resume: async (request, signal) => {
        if (this.#unfiltered.has(request.containerId)) this.#unfiltered.set(request.containerId, request.pid);
        if (request.network.managesNetwork === true) this.#noteManaged(request.pid);
        await Promise.all([this.#claim(request, addressesOf(request).map(plain)), network.resume(request, signal)]);
      },
      detach: async (id, signal) => {
        await this.#options.filter.collect();
        await this.#release(id);
        await network.detach(id, signal);
      },
    };
  }

  /** Call this after a running container was connected to a network or disconnected from one. */
  async changed(request: NetworkAttachRequest, addresses: readonly string[]): Promise<void> {
    const { pid } = request;
    await this.#claim(request, addresses.map(plain));
    if (await isFiltered(this.#space, pid)) await this.#space.nft({ pid }, ownAddressMessages(addresses.map(plain)));
  }

  async #beginFilter({ network, pid }: NetworkAttachRequest, addresses: readonly string[]): Promise<void> {
    if (namespaceOf(pid) === namespaceOf("self")) return;
    if (network.managesNetwork === true) {
      this.#noteManaged(pid);
      // It may have joined another container's namespace, as a VPN's sidecar does.
      if (await isFiltered(this.#space, pid)) await this.#space.nft({ pid }, dropTable(SOURCE_TABLE));
      await endListing(this.#space, pid);
      return;
    }
    if (network.isSidecar === true || network.standalone?.mode.startsWith("container:") === true) return;
    if (await (this.#lacksHook ??= lacksEgressHook(this.#options.worker))) return;
    const block = this.#allows(network.metadata) ? [] : metadataBlockMessages();
    await this.#space.nft({ pid }, [...ownAddressMessages(addresses), ...block]);
  }

  #noteManaged(pid: number): void {
    if (this.#unfiltered.size > 0) this.#managed.add(namespaceOf(pid));
  }

  /** Runs when all containers are resumed, because any of them may have joined a namespace to manage it. */
  async #adoptFilters(): Promise<void> {
    if (this.#unfiltered.size === 0 || (await (this.#lacksHook ??= lacksEgressHook(this.#options.worker)))) return;
    const { adoptFilter } = await import("../../network/guard/adopt.ts");
    for (const [id, pid] of this.#unfiltered) {
      const own = [...this.#holders].flatMap(([address, holder]) => (holder.id === id ? address : []));
      const isExempt =
        pid === undefined || [undefined, namespaceOf("self"), ...this.#managed].includes(namespaceOf(pid));
      // The container may exit meanwhile. After another failure, the next daemon tries again.
      if (!isExempt && own.length > 0) await adoptFilter(this.#space, pid, own).catch(() => undefined);
    }
    this.#unfiltered.clear();
    this.#managed.clear();
  }

  #claim({ containerId: id, network, pid }: NetworkAttachRequest, addresses: readonly string[]): Promise<void> {
    const holder = { id, namespace: namespaceOf(pid), isAllowed: this.#allows(network.metadata), isReported: false };
    this.#forget(id);
    for (const address of addresses) this.#holders.set(address, holder);
    // Inherited access is not passed on, or an old sidecar would override its target's setting.
    if (addresses.length === 0 && network.metadata === "allowed") this.#joined.set(id, holder.namespace);
    return this.#publish();
  }

  #release(id: string): Promise<void> {
    this.#forget(id);
    return this.#publish();
  }

  #forget(id: string): void {
    this.#joined.delete(id);
    for (const [address, holder] of this.#holders) if (holder.id === id) this.#holders.delete(address);
  }

  #publish(): Promise<void> {
    const joined = new Set(this.#joined.values());
    const isAllowed = (each: Holder): boolean =>
      each.isAllowed || (each.namespace !== undefined && joined.has(each.namespace));
    return this.#options.filter.allow(
      [...this.#holders].flatMap(([address, each]) => (isAllowed(each) ? address : [])),
    );
  }

  #allows(access: MetadataAccess | undefined): boolean {
    return access === "allowed" || (access === "inherited" && !this.#options.blocksInherited);
  }
}

function plain(address: string): string {
  return ipText(ipBytes(stripPrefixLength(address)));
}

/** Undefined if the process has exited. */
function namespaceOf(pid: number | "self"): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`);
  } catch (error) {
    if (hasErrno(error, "ENOENT", "ESRCH", "EACCES")) return undefined;
    throw error;
  }
}
