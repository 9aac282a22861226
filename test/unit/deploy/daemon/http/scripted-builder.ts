// The build routes with a scripted builder, and a client that calls them as buildx does.

import { once } from "node:events";
import { request } from "node:http";
import type { Socket } from "node:net";
import type { TestContext } from "node:test";
import type { BuildRequest, BuildResult, BuildStep, Builder } from "../../../../../agent/index.ts";
import { BUILD_ROUTES } from "../../../../../deploy/daemon/http/build/routes.ts";
import { type CallOptions, GrpcClient } from "../../../../../proto/buildkit/client.ts";
import { BRIDGE, CONTROL } from "../../../../../proto/buildkit/methods.ts";
import { type Handler, serveGrpc } from "../../../../../proto/buildkit/server.ts";
import { type Plan, SolveRequest, type SolveResponse, type StatusResponse } from "../../../../../proto/gen/buildkit.ts";
import { folderOf, served } from "./served.ts";

export const BUILT: BuildResult = { imageId: `sha256:${"a".repeat(64)}`, tags: [] };
export const STEP: BuildStep = {
  id: "sha256:1",
  name: "[1/1] RUN make",
  instruction: { number: 2, count: 2, text: "RUN make" },
};

export interface Solved extends SolveResponse {
  readonly plan: Plan | undefined;
  readonly status: readonly StatusResponse[];
}

export interface ScriptedBuilder extends Awaited<ReturnType<typeof served>> {
  readonly client: GrpcClient;
  readonly requests: readonly BuildRequest[];
  /** The session's id is "s". */
  readonly openSession: (...handlers: Handler[]) => Promise<Socket>;
  readonly solve: (asked?: Partial<SolveRequest>, signal?: AbortSignal) => Promise<Solved>;
}

/** Needs root, because the server enlarges the send buffer of an HTTP/2 connection beyond the system limit. */
export async function scriptedBuilder(
  t: TestContext,
  script?: (request: BuildRequest, signal: AbortSignal) => unknown,
  cache: Partial<Builder> = {},
): Promise<ScriptedBuilder> {
  const requests: BuildRequest[] = [];
  const build: Builder["build"] = async (asked, signal) => {
    requests.push(asked);
    await script?.(asked, signal);
    return asked.output.kind === "image" ? { ...BUILT, tags: asked.output.tags } : { imageId: "", tags: [] };
  };
  const components = { builder: () => Promise.resolve({ ...cache, build }), hasBuildCache: () => true };
  const server = await served(t, BUILD_ROUTES, [], { components, options: { stateDir: folderOf(t) } });
  async function upgrade(path: string): Promise<Socket> {
    const headers = { Connection: "Upgrade", Upgrade: "h2c", "X-Docker-Expose-Session-Uuid": "s" };
    const sent = request({ socketPath: server.api.socketPath, method: "POST", path, headers, agent: false }).end();
    const [, socket, head] = (await once(sent, "upgrade")) as [unknown, Socket, Buffer];
    socket.unshift(head);
    t.after(() => socket.destroy());
    return socket;
  }
  const client = new GrpcClient(await upgrade("/grpc"));
  let builds = 0;
  return {
    ...server,
    client,
    requests,
    async openSession(...handlers) {
      const socket = await upgrade("/session");
      void serveGrpc(socket, handlers);
      return socket;
    },
    solve: (asked, signal = t.signal) =>
      solve(
        client,
        { ...SolveRequest.create({ ref: `b${builds++}`, session: "s", exporter: "moby" }), ...asked },
        signal,
      ),
  };
}

async function solve(client: GrpcClient, asked: SolveRequest, signal: AbortSignal): Promise<Solved> {
  const call: CallOptions = { signal, metadata: { "buildkit-controlapi-buildid": [asked.ref] } };
  async function bridge(): Promise<Plan | undefined> {
    const wanted = { frontend: "dockerfile.v0", options: asked.options, cacheImports: [] };
    const { plan } = await client.unary(BRIDGE.plan, wanted, call);
    await client.unary(BRIDGE.return, { failure: undefined }, call);
    return plan;
  }
  const [plan, status, response] = await Promise.all([
    bridge(),
    Array.fromAsync(client.stream(CONTROL.status, { name: asked.ref }, call)),
    client.unary(CONTROL.solve, asked, call),
  ]);
  return { ...response, plan, status };
}
