// Credentials from a real user CA, and managers on loopback that serve just enough of the API for the remote client.

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:https";
import { type AddressInfo, type Socket, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type Target, openClient } from "../../../../../deploy/client/open.ts";
import { UserAuthority } from "../../../../../manager/mechanisms/ca/user-authority.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { systemRandom } from "../../../../../proto/base/random.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { LocalService } from "../../../../../proto/gen/local.ts";
import { RpcServer, localCaller, sameAccess } from "../../../../../proto/rpc/server.ts";
import { newUserKey } from "../../../../support/manager/users.ts";

const authority = new UserAuthority({ clock: systemClock, random: systemRandom });
export const [ROOT, OTHER_ROOT] = [await authority.createRoot(), await authority.createRoot()];

export async function credentials(root = ROOT, expiresAtMs = Date.now() + 3_600_000) {
  const { privateKey, publicKey } = newUserKey();
  const cert = await authority.issueClient(root, { name: "ci", publicKey, expiresAtMs });
  return { ca: root.certPem, cert, key: privateKey };
}

export const TLS = await credentials();

export function scratch(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-remote-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

export interface ManagerSetup {
  readonly status?: number;
  readonly role?: string;
  /** The names in its certificate. */
  readonly names?: readonly string[];
  readonly isSilent?: boolean;
  readonly managers?: () => readonly string[];
  /** Handlers of Control and Local methods. Without them, the manager has no route for gRPC. */
  readonly rpc?: object;
}

export async function serveManager(t: TestContext, setup: ManagerSetup = {}) {
  const { names = ["tsswarm-manager"], role = "active/manager", rpc } = setup;
  const { caPem: ca, certPem: cert, keyPem: key } = await authority.issueServer(ROOT, names);
  const sockets = new Set<Socket>();
  const server = createServer({ ca, cert, key, requestCert: true }, (_request, response) => {
    const { status = 200 } = setup;
    const RemoteManagers = setup.managers?.().map((url) => ({ Addr: url.replace("tcp://", "") }));
    const body = JSON.stringify({ message: `status ${status}`, Swarm: { RemoteManagers } });
    if (setup.isSilent !== true) response.writeHead(status, { Swarm: role }).end(body);
  });
  const path = join(scratch(t), "rpc.sock");
  const grpc = new RpcServer({ logger: silentLogger, callerOf: localCaller });
  const all = Object.entries({ ...ControlService, ...LocalService });
  const service = Object.fromEntries(all.filter(([name]) => name in (rpc ?? {})));
  if (rpc !== undefined) grpc.add(service, rpc as never, sameAccess(service, ["local"]));
  await grpc.listenUnix(path);
  server.on("connection", (socket: Socket) => sockets.add(socket));
  server.on("upgrade", (_request, socket: Socket) => {
    if (rpc === undefined) return void socket.end('HTTP/1.1 404 Not Found\r\n\r\n{"message":"page not found"}');
    socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n");
    const inner = connect(path).on("error", () => undefined);
    socket.on("error", () => undefined).on("close", () => inner.destroy());
    socket.pipe(inner).pipe(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stop = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  t.after(() => {
    stop();
    return grpc.close(0);
  });
  return { url: `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`, stop, sockets };
}

export async function clientFor(t: TestContext, target: Target, command = "info") {
  const warnings: string[] = [];
  const { client, close, prepare } = openClient(target, t.signal, (text) => warnings.push(text));
  t.after(close);
  await prepare(command);
  const version = async () => (await (await client.local()).version({}, { signal: t.signal })).version;
  return { client, warnings, version };
}

/** A target that carries its context in the environment. */
export function withData(endpoints: readonly string[], tls = TLS): Target {
  return { env: { TSSWARM_CONTEXT_DATA: JSON.stringify({ version: 1, endpoints, tls }) } };
}
