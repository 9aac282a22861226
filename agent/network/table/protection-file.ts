// Keeps what protects the routes and the traffic, for a restore of a backup that lacks it. The files outlast
// `swarm leave`, because a host must leave its cluster before it can restore one. The next cluster replaces them.

import { mkdir, readFile, rm } from "node:fs/promises";
import { dirname } from "node:path";
import type { Clock } from "../../../proto/base/clock.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { errorText, hasErrno } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { ProtectionInUse } from "../../../proto/gen/dispatcher.ts";
import type { NetworkTableMessage } from "../../../proto/gen/networks.ts";
import { isRoutingKind } from "../../../proto/model/network/entry-id.ts";
import { type KnownNetworks, encryptionInUse, servedRoutes } from "../../../proto/model/network/protection.ts";
import type { TableChanges } from "../component.ts";

export interface ProtectionPaths {
  readonly withHashes: string;
  readonly withoutHashes: string;
  /** False while the disk must hold no secret. Whoever changes that deletes `withHashes`. */
  readonly allowsHashes: () => boolean;
}

type Member = Pick<ProtectionInUse, "clusterId" | "nodeId">;

/** Most messages have only endpoints. A table of several messages counts all its nodes and networks as changed. */
export function mayChangeProtection(
  { changes, complete }: NetworkTableMessage,
  { networks, nodes }: TableChanges,
): boolean {
  return (
    complete ||
    networks.size + nodes.size > 0 ||
    changes.some(({ item }) => item !== undefined && isRoutingKind(item.$case))
  );
}

export class ProtectionFile {
  readonly #options: { readonly clock: Clock; readonly logger: Logger };
  #paths: ProtectionPaths | undefined;
  #member: Member | undefined;
  #last: ProtectionInUse | undefined;
  #unsaved: ProtectionInUse | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#options = options;
  }

  /** Undefined if it is from another cluster than the node's. */
  get current(): ProtectionInUse | undefined {
    return this.#last?.clusterId === this.#member?.clusterId ? this.#last : undefined;
  }

  /** Returns that of the last cluster that the node was in. */
  async read(paths: ProtectionPaths): Promise<ProtectionInUse | undefined> {
    this.#paths = paths;
    return (this.#last ??= (await this.#readFile(paths.withHashes)) ?? (await this.#readFile(paths.withoutHashes)));
  }

  async join(member: Member, paths: ProtectionPaths): Promise<void> {
    this.#member = member;
    await this.read(paths);
  }

  /** `table` must come from the leader, because a saved one has no routes. */
  note(table: KnownNetworks): void {
    if (this.#member === undefined) return;
    const next = { ...this.#member, routes: servedRoutes(table), encryption: encryptionInUse(table), changedAtMs: 0 };
    // Even an empty one is saved, because it tells a restore on this host that there is nothing to wait for.
    if (equalValues(next, { ...this.#last, changedAtMs: 0 })) return;
    if (this.#unsaved === undefined) this.#writing = this.#writing.then(() => this.#write());
    this.#unsaved = this.#last = { ...next, changedAtMs: this.#options.clock.now() };
  }

  flush(): Promise<void> {
    return this.#writing;
  }

  async #write(): Promise<void> {
    const [paths, all] = [this.#paths, this.#unsaved];
    this.#unsaved = undefined;
    if (paths === undefined || all === undefined) return;
    const save = (path: string, protection: ProtectionInUse): Promise<void> =>
      writeAtomic(path, ProtectionInUse.encode(protection).finish(), { sync: true, mode: 0o600 });
    try {
      await mkdir(dirname(paths.withHashes), { recursive: true, mode: 0o700 });
      if (paths.allowsHashes()) await save(paths.withHashes, all);
      // This may have changed during the write.
      if (!paths.allowsHashes()) await rm(paths.withHashes, { force: true });
      await save(paths.withoutHashes, { ...all, routes: all.routes.map((route) => ({ ...route, htpasswd: "" })) });
    } catch (error) {
      this.#options.logger.warn("failed to save the protection of routes", { error: errorText(error) });
    }
  }

  async #readFile(path: string): Promise<ProtectionInUse | undefined> {
    try {
      return ProtectionInUse.decode(await readFile(path));
    } catch (error) {
      if (!hasErrno(error, "ENOENT"))
        this.#options.logger.warn("failed to read the saved protection of routes", { error: errorText(error) });
      return undefined;
    }
  }
}
