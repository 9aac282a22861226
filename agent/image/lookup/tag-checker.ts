// Asks registries what tags point to, within their rate limits. Results are never cached, because a user who has just
// pushed needs the new digest. Instead, requests are spaced out, and callers share one that has not been sent yet.

import { withDeadline } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import { cached } from "../../../proto/base/cached.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type SwarmError, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { printDuration } from "../../../proto/base/units.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import { isSameCredential } from "../../../proto/model/image/registry-credentials.ts";
import type { TagQuery, TagTarget } from "../../../proto/model/image/tag-query.ts";
import { DOCKER_INDEX, OCI_INDEX, parseManifest } from "../manifest.ts";
import { isNodeLocal } from "../registry/address-rule.ts";
import { RegistryClient, type RegistryClientOptions } from "../registry/client.ts";
import { RegistryError } from "../registry/registry-error.ts";
import { RegistryAccess, type RegistryAccessOptions } from "../transfer/registry-access.ts";

const REGISTRIES_AT_ONCE = 4;
const LOOKUP_MS = 15_000;
/** The minimum intervals between lookups at one registry, and between identical ones. */
const REGISTRY_INTERVAL_MS = 100;
const REPEAT_INTERVAL_MS = 3_000;
/** The pause after a 429 without Retry-After, and the longest pause. */
const PAUSE_MS = 300_000;
const PAUSE_MS_MAX = 86_400_000;
const REMEMBERED_MAX = 1_000;

type HostCredentials = (registry: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;

interface Registry {
  /** One lookup at a time, so that none follows a 429. */
  readonly turn: Semaphore;
  nextMs: number;
  pausedUntilMs: number;
}

interface Outcome {
  /** The number of calls that preceded the request. It answers all of them. */
  readonly calls: number;
  readonly sentMs: number;
  readonly result: TagTarget | SwarmError;
}

export class TagChecker {
  readonly #clock: Clock;
  readonly #trusted: RegistryClient;
  readonly #untrusted: RegistryClient;
  readonly #hostCredentials: HostCredentials;
  readonly #lookups = new Semaphore(REGISTRIES_AT_ONCE);
  readonly #registries = new BoundedMap<string, Registry>(REMEMBERED_MAX);
  /** The latest outcome of each query, and the latest timeout of each registry. */
  readonly #outcomes = new BoundedMap<string, Outcome>(REMEMBERED_MAX);
  /** By the digest of their index. */
  readonly #entries = new BoundedMap<string, readonly string[]>(REMEMBERED_MAX);
  #calls = 0;

  constructor(options: RegistryClientOptions, hostCredentials: HostCredentials) {
    // A mirror's copy of a tag may be stale, which would pass for "up to date".
    const direct = { ...options, settings: { ...options.settings, mirrors: [] }, tries: 1 };
    this.#clock = options.clock;
    this.#trusted = new RegistryClient(direct);
    this.#untrusted = new RegistryClient({ ...direct, forbids: isNodeLocal });
    this.#hostCredentials = hostCredentials;
  }

  async query(query: TagQuery, signal: AbortSignal): Promise<TagTarget> {
    this.#calls += 1;
    const [call, key, clock] = [this.#calls, JSON.stringify(query), this.#clock];
    const { domain } = parseImageReference(query.tag);
    const registry = cached(this.#registries, domain.toLowerCase(), () => ({
      turn: new Semaphore(1),
      nextMs: 0,
      pausedUntilMs: 0,
    }));
    const { result } = await registry.turn.run(async () => {
      const last = this.#outcomes.get(key);
      const shared = [last, this.#outcomes.get(domain)].find((each) => each !== undefined && each.calls >= call);
      if (shared !== undefined) return shared;
      const pauseMs = Math.ceil((registry.pausedUntilMs - clock.monotonicMs()) / 1_000) * 1_000;
      if (pauseMs > 0) throw unavailable(`rate limit reached at ${domain}; try again in ${printDuration(pauseMs)}`);
      const waitMs =
        Math.max(registry.nextMs, last === undefined ? 0 : last.sentMs + REPEAT_INTERVAL_MS) - clock.monotonicMs();
      if (waitMs > 0) await clock.sleep(waitMs, signal);
      const outcome = await this.#lookups.run(() => this.#attempt(query, registry, signal), signal);
      this.#outcomes.set(isTimeout(outcome.result) ? domain : key, outcome);
      return outcome;
    }, signal);
    if (isSwarmError(result)) throw result;
    return result;
  }

  async #attempt(query: TagQuery, registry: Registry, parent: AbortSignal): Promise<Outcome> {
    const sent = { calls: this.#calls, sentMs: this.#clock.monotonicMs() };
    registry.nextMs = sent.sentMs + REGISTRY_INTERVAL_MS;
    const limit = { clock: this.#clock, ms: LOOKUP_MS, what: "the request to its registry", parent };
    try {
      return { ...sent, result: await withDeadline(limit, (signal) => this.#lookUp(query, registry, signal)) };
    } catch (error) {
      if (parent.aborted || !isSwarmError(error)) throw error;
      return { ...sent, result: error };
    }
  }

  async #lookUp(query: TagQuery, registry: Registry, signal: AbortSignal): Promise<TagTarget> {
    const reference = parseImageReference(query.tag);
    const client = query.isTrusted ? this.#trusted : this.#untrusted;
    const pauseIfLimited = (error: unknown): never => {
      const { retryAfterMs = PAUSE_MS, status } = causeOf(error) ?? {};
      if (status === 429)
        registry.pausedUntilMs =
          this.#clock.monotonicMs() + Math.min(Math.max(retryAfterMs, REPEAT_INTERVAL_MS), PAUSE_MS_MAX);
      throw error;
    };
    // RegistryAccess reports rejected credentials in place of a later 429, so each attempt is observed.
    const registries: RegistryAccessOptions["registries"] = {
      resolve: (...request) => client.resolve(...request).catch(pauseIfLimited),
      origin: (...request) => client.origin(...request),
    };
    const ofHost = query.usesHostLogins ? await this.#hostCredentials(reference.domain, signal) : [];
    const logins = [
      ...query.logins,
      ...ofHost.filter((own) => !query.logins.some((each) => isSameCredential(each, own))),
    ];
    const access = new RegistryAccess({ registries, reference, logins });
    const { digest, mediaType } = await access.resolve(signal);
    if (!query.withEntries || ![OCI_INDEX, DOCKER_INDEX].includes(mediaType)) return { digest, entries: [] };
    if (!this.#entries.has(digest)) {
      const index = parseManifest(await access.manifest(digest, signal).catch(pauseIfLimited));
      this.#entries.set(digest, index.kind === "index" ? index.entries.map(({ descriptor }) => descriptor.digest) : []);
    }
    return { digest, entries: this.#entries.get(digest) ?? [] };
  }
}

function causeOf(error: unknown): RegistryError | undefined {
  return isSwarmError(error) && error.cause instanceof RegistryError ? error.cause : undefined;
}

function isTimeout(result: Outcome["result"]): boolean {
  return isSwarmError(result, "DeadlineExceeded") || causeOf(result)?.code === "ETIMEDOUT";
}
