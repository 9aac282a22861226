// The tickets that let the dashboard's process connect as a user. Each is bound to a key or a sign-in.

import { randomBytes } from "node:crypto";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, exhausted, isSwarmError } from "../../../proto/base/errors.ts";
import type { UserCaller } from "../remote/api.ts";

/** More than the number of credentials and sign-ins that a cluster can have. */
export const TICKETS_MAX = 4_096;
/** From the user's last link. Longer than the session that the link starts. */
export const TICKET_LIFETIME_MS: number = 13 * 3_600_000;
const ENDED = "the session has ended";

export interface TicketsOptions {
  readonly clock: Clock;
  /** Throws Unauthenticated unless the key is valid. It must work without a quorum, which signs nobody out. */
  readonly find: (keyHash: string) => unknown;
}

export class Tickets {
  readonly #options: TicketsOptions;
  readonly #issued = new Map<string, { readonly caller: UserCaller; readonly untilMs: number; endReason?: string }>();

  constructor(options: TicketsOptions) {
    this.#options = options;
  }

  /** Returns the key's existing ticket if it has one. Throws ResourceExhausted. */
  issue(caller: UserCaller): string {
    const [existing] = this.#issued.entries().find(([, each]) => each.caller.keyHash === caller.keyHash) ?? [];
    if (existing === undefined && this.#issued.size >= TICKETS_MAX)
      throw exhausted(`${TICKETS_MAX} credentials use this dashboard; try again later`);
    const ticket = existing ?? randomBytes(32).toString("base64url");
    const untilMs = this.#options.clock.monotonicMs() + TICKET_LIFETIME_MS;
    // The browser's address is known only to the dashboard's process, whose claims do not belong in the audit log.
    this.#issued.set(ticket, { caller: { ...caller, addr: "dashboard" }, untilMs });
    return ticket;
  }

  /** Throws Unauthenticated. */
  callerOf(ticket: string): UserCaller {
    const found = this.#issued.get(ticket);
    if (found === undefined || found.endReason !== undefined)
      throw new SwarmError("Unauthenticated", found?.endReason ?? ENDED);
    return found.caller;
  }

  /** The next sweep reports the reason. */
  end(ticket: string, reason: string): void {
    const found = this.#issued.get(ticket);
    if (found !== undefined) found.endReason = reason || ENDED;
  }

  /** Removes the tickets that are no longer valid, and returns them. */
  sweep(): readonly { readonly ticket: string; readonly reason: string }[] {
    return [...this.#issued].flatMap(([ticket, { caller, endReason, untilMs }]) => {
      const reason = endReason ?? (this.#options.clock.monotonicMs() >= untilMs ? ENDED : this.#problemOf(caller));
      if (reason === undefined) return [];
      this.#issued.delete(ticket);
      return [{ ticket, reason }];
    });
  }

  #problemOf({ keyHash }: UserCaller): string | undefined {
    try {
      this.#options.find(keyHash);
      return undefined;
    } catch (error) {
      if (!isSwarmError(error, "Unauthenticated")) throw error;
      return error.message;
    }
  }
}
