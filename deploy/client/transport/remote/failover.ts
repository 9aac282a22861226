// Chooses one of a context's endpoints. It sends only pings, so trying several is always safe.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { SwarmError, errorText, hasReason, isSwarmError, rewrap } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { LOCKED_MESSAGE } from "../../../../proto/model/autolock/locked.ts";
import { type Endpoint, parseEndpoint } from "../../contexts/endpoint.ts";
import { HttpTransport } from "../http.ts";
import type { Candidates } from "./commands.ts";
import { Link, unreachable } from "./link.ts";
import { type SshOptions, sshDial } from "./ssh.ts";
import { checkNotExpired, describeTlsError, tlsDial } from "./tls.ts";

/** How long an endpoint may be silent before the next one is tried too. */
const HEAD_START_MS = 2_000;
const PING_MS = 15_000;
/** Managers answer 503 until they have elected a leader. */
const ELECTION_MS = 15_000;
const RETRY_MS = 500;

export interface Chosen {
  readonly link: Link;
  /** Whether this is a manager's cluster port, so that the other managers accept the same credentials. */
  readonly isClusterPort: boolean;
  /** Why the first endpoint was not chosen. */
  readonly skipped?: string | undefined;
}

/** Prefers earlier endpoints, and waits for an election. Throws if none is usable. */
export async function chooseEndpoint(context: Candidates, options: SshOptions, signal: AbortSignal): Promise<Chosen> {
  const untilMs = systemClock.monotonicMs() + ELECTION_MS;
  for (;;) {
    const failures: unknown[] = [];
    const chosen = await tryEach(context, { ...options, failures }, signal);
    if (chosen !== undefined) return chosen;
    const mayRecover = failures.some((error) => isSwarmError(error) && isTemporary(error.cause));
    if (!mayRecover || systemClock.monotonicMs() >= untilMs) throw combined(failures);
    await systemClock.sleep(RETRY_MS, signal);
  }
}

/** Whether the daemon answered that it cannot serve requests at the moment. */
export function isTemporary(error: unknown): boolean {
  return isSwarmError(error) && error.details["status"] === "503";
}

/** Stores each endpoint's error in `failures`. */
async function tryEach(
  context: Candidates,
  { failures, ...options }: SshOptions & { readonly failures: unknown[] },
  signal: AbortSignal,
): Promise<Chosen | undefined> {
  const endpoints = context.endpoints.map(parseEndpoint);
  if (context.tls !== undefined) checkNotExpired(context.tls, context.loginUrl);
  const links: Link[] = [];
  const pending = new Set<Promise<Chosen | undefined>>();
  let chosen: Chosen | undefined;
  try {
    for (const [at, endpoint] of endpoints.entries()) {
      const { link, probe } = open(endpoint, { ...options, context }, signal);
      links.push(link);
      const attempt: Promise<Chosen | undefined> = probe()
        .catch((error: unknown) => void (failures[at] = error))
        .finally(() => pending.delete(attempt));
      pending.add(attempt);
      // Two ssh processes must not prompt at once.
      chosen = await firstOf(pending, endpoint.kind === "ssh" ? undefined : HEAD_START_MS);
      if (chosen !== undefined) break;
    }
    while (chosen === undefined && pending.size > 0) chosen = await firstOf(pending, undefined);
    signal.throwIfAborted();
    if (chosen === undefined || chosen.link === links[0]) return chosen;
    return { ...chosen, skipped: errorText(failures[0] ?? `${links[0]?.peer ?? ""} does not respond`) };
  } finally {
    for (const link of links) if (link !== chosen?.link) link.close();
  }
}

function open(
  endpoint: Endpoint,
  { context, ...options }: SshOptions & { readonly context: Candidates },
  signal: AbortSignal,
): { readonly link: Link; readonly probe: () => Promise<Chosen> } {
  const { url } = endpoint;
  let isClusterPort = false;
  const dial =
    endpoint.kind === "ssh"
      ? sshDial(endpoint, options)
      : endpoint.kind === "tcp" && context.tls !== undefined
        ? tlsDial(endpoint, context.tls, () => (isClusterPort = true))
        : () => Promise.reject(unreachable(url, "it is neither an ssh:// nor a TLS endpoint"));
  const link = new Link(url, dial, signal);
  const ping = (until: AbortSignal): Promise<string> =>
    new HttpTransport(link, until).header("GET /_ping", { name: "swarm" });
  const deadline = { clock: systemClock, ms: PING_MS, what: "its response", parent: link.signal };
  const probe = async (): Promise<Chosen> => {
    // The ssh transport has its own limit, which allows for prompts.
    const role = await (endpoint.kind === "ssh" ? ping(link.signal) : withDeadline(deadline, ping)).catch(
      (error: unknown) => {
        throw probeFailure(url, error);
      },
    );
    if (context.needsManager && role !== "active/manager")
      throw unreachable(url, role === "locked" ? LOCKED_MESSAGE : "it is not a manager");
    return { link, isClusterPort };
  };
  return { link, probe };
}

function probeFailure(url: string, error: unknown): unknown {
  if (!isSwarmError(error) || hasReason(error, "cannot-connect")) return error;
  if (error.code === "Unauthenticated") return rewrap(error, `${url} rejected the credentials: ${error.message}`);
  return unreachable(url, error.cause === undefined ? error.message : describeTlsError(error.cause), error);
}

/** Resolves when any attempt has settled, or after `ms`. */
async function firstOf(
  attempts: Iterable<Promise<Chosen | undefined>>,
  ms: number | undefined,
): Promise<Chosen | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = ms === undefined ? undefined : setTimeout(() => late.resolve(undefined), ms);
  return Promise.race([...attempts, late.promise]).finally(() => clearTimeout(timer));
}

function combined(failures: readonly unknown[]): unknown {
  const rejected = failures.find((error) => isSwarmError(error, "Unauthenticated"));
  if (rejected !== undefined || failures.length === 1) return rejected ?? failures[0];
  const reason = because(failures.some((error) => hasReason(error, "no-leader")) ? "no-leader" : "cannot-connect");
  return new SwarmError("Unavailable", ["no manager is available:", ...failures.map(errorText)].join("\n  "), {
    reason,
  });
}
