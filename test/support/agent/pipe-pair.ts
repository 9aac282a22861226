// Two nodes with one volume job between them, connected by mutual TLS through a proxy that shows their connections.

import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import type { Duplex } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { TestContext } from "node:test";
import type { DialPeer } from "../../../agent/volume/jobs/jobs.ts";
import type { JobHandler, JobRun } from "../../../agent/volume/types.ts";
import { withPipeSocket } from "../../../deploy/daemon/images/pipe-socket-client.ts";
import { PipeSockets } from "../../../deploy/daemon/images/pipe-socket-server.ts";
import { aborted } from "../../../proto/base/abort.ts";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { RpcServer } from "../../../proto/rpc/server.ts";
import { TlsCallers } from "../../../proto/rpc/tls-caller.ts";
import { type TlsIdentity, peerCredentials, serverCredentials } from "../../../proto/rpc/tls.ts";
import { VOLUME_PIPE } from "../../../proto/rpc/volume-pipe.ts";
import { makeClusterCa } from "../manager/cluster-ca.ts";
import { type JobNode, jobNode } from "./volume-jobs.ts";

export const [SOURCE, TARGET, OTHER] = ["s".repeat(25), "t".repeat(25), "o".repeat(25)];
export const JOB = VolumeJob.create({ id: "job", volume: "data", nodeId: TARGET, peerNodeId: SOURCE });

export interface PairOptions {
  /** The node IDs in the two certificates. */
  readonly source?: string;
  readonly target?: string;
  /** The node that knows no data connections, like 0.3.0. */
  readonly older?: "source" | "target";
  /** Replaces a node's identity on the data connection. */
  readonly onSocket?: (others: { readonly node: TlsIdentity }) => { source?: TlsIdentity; target?: TlsIdentity };
  /** For the limits of the source's data connection. */
  readonly clock?: Clock;
}

export interface Pair {
  readonly source: JobNode;
  readonly target: JobNode;
  readonly server: RpcServer;
  readonly connect: JobRun["connect"];
  /** The proxy's two sockets for each connection so far. */
  readonly links: readonly { readonly toSource: Socket; readonly toTarget: Socket }[];
  /** The data connections that the listener no longer counts as unauthenticated. */
  readonly proven: readonly string[];
  /** Makes the source trust only this root. */
  readonly trust: (caPem: string) => void;
}

export async function pair(
  t: TestContext,
  serve: NonNullable<JobHandler["serve"]>,
  options: PairOptions = {},
): Promise<Pair> {
  const { clock = systemClock, older } = options;
  const ca = await makeClusterCa({ seed: 5 });
  const sourceTls = await ca.certify({ role: "worker", nodeId: options.source ?? SOURCE });
  const targetTls = await ca.certify({ role: "worker", nodeId: options.target ?? TARGET });
  const onSocket = options.onSocket?.({ node: await ca.certify({ role: "worker", nodeId: OTHER }) });
  const dial: DialPeer = ({ addr, nodeId }) => {
    const channel = tlsChannel(addr, peerCredentials(targetTls, nodeId));
    const client = createClient(VOLUME_PIPE, channel);
    const peer = { nodeId, to, identity: onSocket?.target ?? targetTls, clock: systemClock };
    return { client: older === "target" ? client : withPipeSocket(client, peer), close: () => channel.close() };
  };
  const started = Promise.withResolvers<JobRun>();
  const run: JobHandler["run"] = (each) => {
    started.resolve(each);
    return aborted(each.signal).then(() => ({}));
  };
  const [source, target] = [jobNode({ run, serve }), jobNode({ run })];
  const leaves = [source.jobs.join(SOURCE, dial), target.jobs.join(TARGET, dial)];
  let roots = sourceTls.caPem;
  const callers = new TlsCallers(() => roots);
  const trust = (caPem: string): void => {
    roots = caPem;
    callers.closeUntrusted();
  };
  const server = new RpcServer({ logger: silentLogger, callerOf: callers.callerOf });
  const proven: string[] = [];
  const identity = (): TlsIdentity => onSocket?.source ?? sourceTls;
  const sockets = new PipeSockets({ identity, proven: (peer) => proven.push(peer), clock, random: systemRandom });
  const { handlers } = source.jobs;
  server.add(VOLUME_PIPE, older === "source" ? handlers : sockets.wrap(handlers), { pipe: ["worker"] });
  const credentials = serverCredentials(() => sourceTls);
  const port = await server.listenTls("127.0.0.1:0", credentials, sockets.route);
  const links: Pair["links"][number][] = [];
  const proxy = createServer((toTarget) => {
    const toSource = connect(port, "127.0.0.1").on("error", () => toTarget.destroy());
    toTarget.on("error", () => toSource.destroy());
    toTarget.pipe(toSource).pipe(toTarget);
    links.push({ toSource, toTarget });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const to = { host: "127.0.0.1", port: (proxy.address() as AddressInfo).port };
  t.after(async () => {
    await Promise.all([...leaves.map((leave) => leave()), server.close(0)]);
    for (const link of links) for (const socket of Object.values(link)) socket.destroy();
    proxy.close();
  });
  source.assign([JOB]);
  target.assign([JOB], { peerAddr: `${to.host}:${to.port}`, peerName: "w1" });
  return { source, target, server, links, proven, trust, connect: (await started.promise).connect };
}

/** Reads to the end without destroying the stream. */
export function readAll(pipe: Duplex): Promise<Buffer> {
  return buffer(pipe.iterator({ destroyOnReturn: false }));
}
