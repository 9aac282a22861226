// This node's key and certificate. They are obtained by joining (or from the local CA on the first manager), stored on
// disk, and renewed while the daemon runs.

import { Backoff } from "../../proto/base/backoff.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, causedBy, errnoOf, errorText, isSwarmError, preconditionError } from "../../proto/base/errors.ts";
import { KeyedLock } from "../../proto/base/keyed-lock.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { Random } from "../../proto/base/random.ts";
import { because } from "../../proto/base/reason.ts";
import { retry } from "../../proto/base/retry.ts";
import type { NodeTrust } from "../../proto/gen/ca-rotation.ts";
import { rootDigests, splitCertificates } from "../../proto/rpc/roots.ts";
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
  writeRoots,
} from "./files.ts";
import { type KeyAndRequest, newKeyAndRequest, requestFor } from "./csr.ts";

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

/** A manager that runs on this node. */
export interface LocalCa {
  certifySelf(request: { readonly csrPem: string; readonly issuerDigest: string }): Promise<IssuedIdentity>;
}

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
  /** Likewise, the digest of the root that should have signed the certificate. */
  #expectedIssuer: string | undefined;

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
        { reason: because("already-in-cluster") },
      );
    }
    return new NodeIdentity(options, await obtain(options, issue, signal));
  }

  get info(): IdentityInfo {
    return this.#stored.info;
  }

  /** For serverCredentials and clientCredentials. Each change replaces the object. */
  get tls(): TlsIdentity {
    return this.#stored.tls;
  }

  /** The managers (host:port) through which the node joined. */
  get managers(): readonly string[] {
    return this.#stored.managers;
  }

  /** Calls `listener` after each renewal and change of roots. Returns a function that unsubscribes. */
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

  /**
   * Stores the roots that the leader names, and has `run` renew a certificate that is from another root than it asks for.
   * Throws FailedPrecondition if they lack the root of the current certificate.
   */
  trust({ issuerDigest, rootsPem }: NodeTrust): Promise<void> {
    return this.#renewals.run("", async () => {
      const digests = rootDigests(rootsPem);
      if (!digests.includes(this.info.issuerDigest))
        throw preconditionError("the leader does not list the root CA of this node's certificate");
      if (digests.join() !== rootDigests(this.tls.caPem).join()) {
        await writeRoots(this.#options.dir, rootsPem);
        this.#options.logger.info("the trusted root CAs changed", { roots: digests.join(" ") });
        this.#use({ ...this.#stored, tls: { ...this.tls, caPem: rootsPem } });
      }
      this.#expectedIssuer = issuerDigest;
      if (issuerDigest !== this.info.issuerDigest) this.#wake.raise();
    });
  }

  /** Like `renew`, but the issuer may have roots that this node does not know. They replace its own. */
  changeRoots(issuer: Issuer, signal: AbortSignal): Promise<void> {
    return this.#renewals.run("", async () => {
      const key = await newKeyAndRequest();
      const issued = await issuer(key.csrPem, signal);
      // Both sets stay on disk until the certificate is, so that a crash leaves a matching root.
      const caPem = [...new Set(splitCertificates(issued.caPem + this.tls.caPem))].join("\n");
      const before = { ...this.#stored, tls: { ...this.tls, caPem } };
      const wanted = { issuer: () => Promise.resolve(issued), managers: before.managers, key, before };
      const stored = await obtain(this.#options, wanted, signal);
      this.#expectedIssuer = undefined;
      this.#use({ ...stored, tls: { ...stored.tls, caPem: issued.caPem } });
      await writeRoots(this.#options.dir, issued.caPem);
    });
  }

  #use(stored: StoredIdentity): void {
    this.#stored = stored;
    for (const listener of this.#listeners) listener();
  }

  /**
   * No peer accepts an expired certificate, and those of the other managers may have expired too. A manager then signs its
   * own, for the same key, because the leader could not record a new one.
   */
  #renewDue(issuer: Issuer, local: LocalCa | undefined, signal: AbortSignal): Promise<void> {
    if (local === undefined || this.#options.clock.now() < this.info.expiresAtMs) return this.renew(issuer, signal);
    const own: Issuer = (csrPem) => local.certifySelf({ csrPem, issuerDigest: this.info.issuerDigest });
    return this.#renewals.run("", () => this.#renew(own, signal, requestFor(this.tls.keyPem)));
  }

  async #renew(issuer: Issuer, signal: AbortSignal, key?: KeyAndRequest): Promise<void> {
    const before = this.#stored;
    // Clear it first, because a role reported from now on may be newer than the certificate being issued.
    this.#expected = undefined;
    this.#expectedIssuer = undefined;
    this.#use(await obtain(this.#options, { issuer, managers: before.managers, key, before }, signal));
  }

  /**
   * Renews at a random point in each certificate's lifetime, and whenever the node's role or root changes. Rejects with the
   * signal's reason.
   */
  async run(issuer: Issuer, signal: AbortSignal, local?: () => LocalCa | undefined): Promise<never> {
    const { clock, random, logger } = this.#options;
    const delay = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
    const until = (): string => new Date(this.info.expiresAtMs).toISOString();
    const retryIf = (error: unknown): boolean => isSwarmError(error) || errnoOf(error) !== undefined;
    const onRetry = (error: unknown): void => {
      const level = clock.now() > this.info.expiresAtMs ? "error" : "warn";
      logger[level]("failed to renew the node certificate", { until: until(), error: errorText(error) });
    };
    for (;;) {
      await this.#untilDue(renewalAt(this.info, random), signal);
      const { role } = this.info;
      await retry({ clock, signal, delay, retryIf, onRetry }, () => this.#renewDue(issuer, local?.(), signal));
      logger.info("node certificate renewed", { until: until() });
      if (this.info.role !== role) logger.info("node role changed", { role: this.info.role });
    }
  }

  /** Resolves at the given wall-clock time, or as soon as the expected role or root differs from the certificate's. */
  async #untilDue(atMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      signal.throwIfAborted();
      const leftMs = atMs - clock.now();
      if (leftMs <= 0 || (this.#expected !== undefined && this.#expected !== this.info.role)) return;
      if (this.#expectedIssuer !== undefined && this.#expectedIssuer !== this.info.issuerDigest) return;
      await this.#wake.waitAtMost(clock, Math.min(leftMs, SLEEP_MS_MAX), signal);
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
  const { certPem, unlockKey = "" } = issued;
  // A renewal never changes the roots.
  const { caPem } = wanted.before?.tls ?? issued;
  const info = checked({ certPem, caPem }, wanted.before);
  // Not stored earlier, because a key that turns out to be a manager's must never reach the disk unwrapped.
  await writeNextKey(dir, await keyWrapper.wrap(keyPem, { role: info.role, unlockKey }));
  const stored = { tls: { certPem, keyPem, caPem }, info, managers: wanted.managers };
  await writeIdentity(dir, stored);
  return stored;
}

/** Rejects a renewed certificate that changes the node or the cluster, or is from another root CA. */
function checked(issued: IssuedIdentity, before: StoredIdentity | undefined): IdentityInfo {
  let info: IdentityInfo;
  try {
    info = parseIdentity(issued);
  } catch (error) {
    throw causedBy(error, "Internal", "the manager sent an invalid certificate");
  }
  const same = before === undefined || (info.nodeId === before.info.nodeId && info.clusterId === before.info.clusterId);
  if (same) return info;
  throw new SwarmError(
    "Internal",
    `the manager sent a certificate for node ${info.nodeId} that does not match this node or cluster`,
  );
}
