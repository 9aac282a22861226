// Reaches the daemon of each tsswarm node, and through it the dockerd of the same host.

import { withDeadline } from "../../proto/base/abort.ts";
import { errorText, exhausted, hasReason, isSwarmError, preconditionError, rewrap } from "../../proto/base/errors.ts";
import type { LocalService } from "../../proto/gen/local.ts";
import { isDown, nodeName } from "../../proto/model/node.ts";
import { type NormalizedNode, normalizeNode } from "../../proto/model/objects.ts";
import type { Client } from "../../proto/rpc/methods.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import type { DaemonClient } from "../client/client.ts";
import { retry } from "../client/follow.ts";
import type { OperationClient } from "../client/operation.ts";
import type { DockerInfo } from "./docker-types.ts";

export interface Host {
  readonly node: NormalizedNode;
  readonly name: string;
  /** Undefined if the node is down or too old. */
  readonly daemon: DaemonClient | undefined;
  /** Undefined without a dockerd that is in a swarm. */
  readonly docker: DockerInfo | undefined;
  /** Why one of the two is undefined. */
  readonly problem: string;
}

export interface DockerCall {
  readonly ref?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly filters?: Readonly<Record<string, readonly string[]>>;
  readonly body?: object;
  readonly sendsHelper?: boolean;
}

/** Covers an election or a daemon restart. A database may be stopped meanwhile. */
const OUTAGE_MS = 30_000;
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024;
const RESPONSE_MS = 120_000;

export async function findHosts(client: OperationClient): Promise<readonly Host[]> {
  const { onNode, signal } = client;
  if (onNode === undefined) throw preconditionError("migrate acts on all nodes: remove --node");
  const control = await client.control();
  const list = () => collectPages(control.listNodes({ filters: [] }, { signal }));
  const nodes = (await retry(client, list, { isFirstCall: true })).nodes.map(normalizeNode);
  const hosts = await all(nodes, async (node): Promise<Host> => {
    const host = { node, name: nodeName(node), daemon: undefined, docker: undefined };
    if (isDown(node) || node.description.engineVersion === "") return { ...host, problem: "its tsswarm node is down" };
    const reached = { ...host, daemon: onNode(node.id), problem: "" };
    try {
      const info = await docker<DockerInfo>(client, reached, "GET /info");
      // With the package tsswarm-docker, Docker's socket is this daemon's.
      if (info.Swarm.NodeID !== "" && info.Swarm.NodeID !== node.id) return { ...reached, docker: info };
      return { ...reached, problem: "it has no dockerd that is in a swarm" };
    } catch (error) {
      if (!isSwarmError(error) || signal.aborted || error.code === "PermissionDenied") throw error;
      const hasAnswered = error.code === "FailedPrecondition" && !hasReason(error, "unimplemented");
      return { ...(hasAnswered ? reached : host), problem: errorText(error.cause ?? error) };
    }
  });
  return hosts.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Calls the host's daemon, again after an outage. Errors name the host. */
export async function onHost<T>(
  client: OperationClient,
  { daemon, name, problem }: Host,
  call: (local: Client<typeof LocalService>) => Promise<T>,
): Promise<T> {
  if (daemon === undefined) throw preconditionError(`cannot reach node ${name}: ${problem}`);
  try {
    return await retry(client, async () => call(await daemon.local()), { outageMs: OUTAGE_MS });
  } catch (error) {
    if (client.signal.aborted || !isSwarmError(error)) throw error;
    throw rewrap(error, `node ${name}: ${error.message}`);
  }
}

export function dockerBytes(
  client: OperationClient,
  host: Host,
  route: string,
  call: DockerCall = {},
): Promise<Buffer> {
  const { body, filters, ref = "", sendsHelper = false } = call;
  const query = { ...call.query, ...(filters && { filters: JSON.stringify(filters) }) };
  const request = { route, ref, query, sendsHelper, json: body === undefined ? "" : JSON.stringify(body) };
  const deadline = { clock: client.clock, ms: RESPONSE_MS, what: "waiting for dockerd", parent: client.signal };
  return onHost(client, host, (local) =>
    withDeadline(deadline, async (signal) => {
      const chunks: Uint8Array[] = [];
      let bytes = 0;
      for await (const { chunk } of local.callDockerd(request, { signal })) {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > RESPONSE_BYTES_MAX) throw exhausted(`dockerd's response to ${route} is too large`);
      }
      return Buffer.concat(chunks);
    }),
  );
}

export async function docker<T>(client: OperationClient, host: Host, route: string, call?: DockerCall): Promise<T> {
  return JSON.parse((await dockerBytes(client, host, route, call)).toString()) as T;
}

export function withDocker(hosts: readonly Host[]): readonly Host[] {
  return hosts.filter((host) => host.docker !== undefined);
}

/** Like `Promise.all` of a map, but nothing is still running when it throws. */
export async function all<T, R>(items: readonly T[], run: (item: T) => Promise<R>): Promise<R[]> {
  return (await Promise.allSettled(items.map(run))).map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
}
