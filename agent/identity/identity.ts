// This node's key and certificate. They are obtained by joining (or from the local CA on the first manager), stored on
// disk, and renewed while the daemon runs.

import { Backoff } from "../../proto/base/backoff.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { KeyedLock } from "../../proto/base/keyed-lock.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { Random } from "../../proto/base/random.ts";
import type { NodeRoleName, TlsIdentity } from "../../proto/rpc/tls.ts";
import {
  type IdentityInfo,
  type KeyWrapper,
  PLAIN_KEYS,
  type StoredIdentity,
  parseIdentity,
  readIdentity,
  writeIdentity,
  writeNextKey,
} from "./files.ts";
import { type KeyAndRequest, newKeyAndRequest } from "./csr.ts";

/** Renewal happens at a random point between these fractions of a certificate's lifetime. */
const RENEW_FROM = 0.5;
const RENEW_TO = 0.8;
const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 300_000;
/** The longest single sleep. Timers are limited to 24 days, and the clock may be changed during a sleep. */
const SLEEP_MS_MAX = 3_600_000;

export interface IssuedIdentity {
  readonly certPem: string;
  readonly caPem: string;
  /** Sent with a manager certificate if autolock is on. */
  readonly unlockKey?: string | undefined;
}

/** Gets a certificate for a request, from a remote manager or from the local CA. */
export type Issuer = (csrPem: string, signal: AbortSignal) => Promise<IssuedIdentity>;

export interface IdentityOptions {
  /** `<state>/node`. */
  readonly dir: string;
  /** By default, keys are stored unencrypted. */
  readonly keyWrapper?: KeyWrapper;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class NodeIdentity {
  readonly #options: IdentityOptions;
  readonly #listeners: Set<() => void> = new Set();
  readonly #wake: Notifier = new Notifier();
  readonly #renewals: KeyedLock = new KeyedLock();
  #stored: StoredIdentity;
  /** The role that the cluster last reported. Cleared when a renewal starts. */
  #expected: NodeRoleName | undefined;

  private constructor(options: IdentityOptions, stored: StoredIdentity) {
    this.#options = options;
    this.#stored = stored;
  }

  /** Returns undefined if this node is not in a cluster. Throws FailedPrecondition if the files are corrupt. */
  static async load(options: IdentityOptions): Promise<NodeIdentity | undefined> {
    const stored = await readIdentity(options.dir, options.keyWrapper);
    return stored === undefined ? undefined : new NodeIdentity(options, stored);
  }

  /** Creates an identity. Throws FailedPrecondition if one exists. If the issuer throws, nothing is stored. */
  static async create(
    options: IdentityOptions,
    issue: Omit<Wanted, "before">,
    signal: AbortSignal,
  ): Promise<NodeIdentity> {
    if ((await readIdentity(options.dir, options.keyWrapper)) !== undefined) {
      throw new SwarmError(
        "FailedPrecondition",
        "This node is already part of a swarm. Use `tsswarm swarm leave` to leave this swarm and join another one.",
      );
    }
    return new NodeIdentity(options, await obtain(options, issue, signal));
  }

  get info(): IdentityInfo {
    return this.#stored.info;
  }

  /** For serverCredentials and clientCredentials. Each renewal replaces the object. */
  get tls(): TlsIdentity {
    return this.#stored.tls;
  }

  /** The managers (host:port) through which the node joined. */
  get managers(): readonly string[] {
    return this.#stored.managers;
  }

  /** Calls `listener` after each renewal. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Records the role that the cluster reports. If the certificate has a different role, `run` renews it immediately.
   */
  expectRole(role: NodeRoleName): void {
    this.#expected = role;
    if (role !== this.info.role) this.#wake.raise();
  }

  /**
   * Gets a certificate for a new key and switches to it. On failure the old identity remains. Calls take turns, and
   * each replaces every stored key, which autolock relies on.
   */
  renew(issuer: Issuer, signal: AbortSignal): Promise<void> {
    return this.#renewals.run("", () => this.#renew(issuer, signal));
  }

  async #renew(issuer: Issuer, signal: AbortSignal): Promise<void> {
    const before = this.#stored;
    // Clear it first, because a role reported from now on may be newer than the certificate being issued.
    this.#expected = undefined;
    const renewed = await obtain(this.#options, { issuer, managers: before.managers, before }, signal);
    this.#stored = renewed;
    for (const listener of this.#listeners) listener();
  }

  /**
   * Renews at a random point in each certificate's lifetime, and whenever the node's role changes. Rejects with the
   * signal's reason.
   */
  async run(issuer: Issuer, signal: AbortSignal): Promise<never> {
    const { clock, random, logger } = this.#options;
    const backoff = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
    for (;;) {
      await this.#untilDue(renewalAt(this.info, random), signal);
      const { role } = this.info;
      for (let done = false; !done;) {
        try {
          await this.renew(issuer, signal);
          backoff.reset();
          done = true;
          logger.info("node certificate renewed", { until: new Date(this.info.expiresAtMs).toISOString() });
          if (this.info.role !== role) logger.info("node role changed", { role: this.info.role });
        } catch (error) {
          signal.throwIfAborted();
          if (!isSwarmError(error) && (error as NodeJS.ErrnoException).code === undefined) throw error;
          const level = clock.now() > this.info.expiresAtMs ? "error" : "warn";
          logger[level]("failed to renew the node certificate", {
            until: new Date(this.info.expiresAtMs).toISOString(),
            error: errorText(error),
          });
          await clock.sleep(backoff.nextMs(), signal);
        }
      }
    }
  }

  /** Resolves at the given wall-clock time, or as soon as the expected role differs from the certificate's. */
  async #untilDue(atMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      signal.throwIfAborted();
      const leftMs = atMs - clock.now();
      if (leftMs <= 0 || (this.#expected !== undefined && this.#expected !== this.info.role)) return;
      const cancel = clock.after(Math.min(leftMs, SLEEP_MS_MAX), () => this.#wake.raise());
      try {
        await this.#wake.wait(signal);
      } finally {
        cancel();
      }
    }
  }
}

/** Picks a random renewal time for each certificate, so that nodes that joined together do not renew together. */
export function renewalAt(info: Pick<IdentityInfo, "issuedAtMs" | "expiresAtMs">, random: Random): number {
  const part = RENEW_FROM + random.float() * (RENEW_TO - RENEW_FROM);
  return info.issuedAtMs + (info.expiresAtMs - info.issuedAtMs) * part;
}

interface Wanted {
  readonly issuer: Issuer;
  readonly managers: readonly string[];
  /** A new key by default. */
  readonly key?: KeyAndRequest | undefined;
  /** Absent for a new node. */
  readonly before?: StoredIdentity;
}

async function obtain(options: IdentityOptions, wanted: Wanted, signal: AbortSignal): Promise<StoredIdentity> {
  const { dir, keyWrapper = PLAIN_KEYS } = options;
  const { keyPem, csrPem } = wanted.key ?? (await newKeyAndRequest());
  const issued = await wanted.issuer(csrPem, signal);
  const info = checked(issued, wanted.before);
  const { certPem, caPem, unlockKey = "" } = issued;
  // Not stored earlier, because a key that turns out to be a manager's must never reach the disk unwrapped.
  await writeNextKey(dir, await keyWrapper.wrap(keyPem, { role: info.role, unlockKey }));
  const stored = { tls: { certPem, keyPem, caPem }, info, managers: wanted.managers };
  await writeIdentity(dir, stored);
  return stored;
}

/** Rejects a renewed certificate that changes the node, the cluster or the root CA. */
function checked(issued: IssuedIdentity, before: StoredIdentity | undefined): IdentityInfo {
  let info: IdentityInfo;
  try {
    info = parseIdentity(issued);
  } catch (error) {
    throw new SwarmError("Internal", `the manager sent an invalid certificate: ${errorText(error)}`, {
      cause: error,
    });
  }
  const same =
    before === undefined ||
    (info.nodeId === before.info.nodeId &&
      info.clusterId === before.info.clusterId &&
      issued.caPem === before.tls.caPem);
  if (same) return info;
  throw new SwarmError(
    "Internal",
    `the manager sent a certificate for node ${info.nodeId} that does not match this node, cluster or root CA`,
  );
}
