// Handles the replicas that connected to a container before it first resolved their service, and so from their own
// addresses. A server may resolve its allow-list only after it has accepted a connection, and must then find the caller.

import type { conntrack } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import type { CallerGroup } from "../direct/address-directory.ts";
import type { VipNamespace } from "./namespace.ts";

/** Only covers the lookups for those connections, because a task's address ends with it and clients may keep answers. */
const ANSWERED_MS = 2_000;

type Space = Pick<VipNamespace, "connections" | "forget">;

interface Found {
  readonly atMs: number;
  readonly callers: Promise<readonly string[]>;
}

export class EarlyCallers {
  readonly #clock: Clock;
  readonly #space: Space;
  /** By virtual IP. */
  readonly #found = new Map<string, Found>();

  constructor({ clock, space }: { readonly clock: Clock; readonly space: Space }) {
    this.#clock = clock;
    this.#space = space;
  }

  /** `translated` resolves once the group's new connections come from its virtual IP. */
  note({ tasks, virtual }: CallerGroup, translated: Promise<void>): void {
    if (this.#found.has(virtual)) return;
    const callers = translated.then(() => this.#find(new Set(tasks)));
    this.#found.set(virtual, { atMs: this.#clock.monotonicMs(), callers });
  }

  /** Call it for each lookup, after `note`. */
  async behind(virtuals: readonly string[]): Promise<readonly string[]> {
    for (const [virtual, { atMs }] of this.#found)
      if (this.#clock.monotonicMs() - atMs >= ANSWERED_MS) this.#found.delete(virtual);
    const lists = virtuals.flatMap((virtual) => this.#found.get(virtual)?.callers ?? []);
    return (await Promise.all(lists)).flat();
  }

  async #find(tasks: ReadonlySet<string>): Promise<readonly string[]> {
    const untranslated = async (protocol: number): Promise<readonly conntrack.Connection[]> =>
      (await this.#space.connections(protocol)).filter(
        ({ original, reply }) =>
          original.protocol === protocol && tasks.has(original.source) && reply.destination === original.source,
      );
    // A UDP flow may never end, so it is deleted, and its next packet is translated.
    for (const flow of await untranslated(PROTOCOL_NUMBER.udp)) await this.#space.forget(flow);
    const open = (await untranslated(PROTOCOL_NUMBER.tcp)).filter(({ isOpen }) => isOpen === true);
    return [...new Set(open.map(({ original }) => original.source))];
  }
}
