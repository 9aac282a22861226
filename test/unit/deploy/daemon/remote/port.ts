// A cluster port on loopback with real TLS, users and API server. Only Raft is left out, and the clock is manual.

import { once } from "node:events";
import type { TestContext } from "node:test";
import { type ConnectionOptions, type TLSSocket, connect } from "node:tls";
import type { Backend, Routes } from "../../../../../deploy/daemon/http/route.ts";
import { json, stream } from "../../../../../deploy/daemon/http/server/response.ts";
import { ApiServer } from "../../../../../deploy/daemon/http/server/server.ts";
import { TUNNEL_ROUTES } from "../../../../../deploy/daemon/http/tunnels/routes.ts";
import type { RemoteApi } from "../../../../../deploy/daemon/remote/api.ts";
import { ClusterPort } from "../../../../../deploy/daemon/remote/cluster-port.ts";
import { UserAuthority } from "../../../../../manager/mechanisms/ca/user-authority.ts";
import { UserDirectory } from "../../../../../manager/lifecycle/users/directory.ts";
import { aborted } from "../../../../../proto/base/abort.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../../proto/base/random.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { LocalService, VersionResponse } from "../../../../../proto/gen/local.ts";
import { Meta } from "../../../../../proto/gen/objects.ts";
import { User } from "../../../../../proto/gen/users.ts";
import { type NormalizedUser, USER_SERVER_NAME, normalizeUser } from "../../../../../proto/model/users/user.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { RpcServer, sameAccess } from "../../../../../proto/rpc/server.ts";
import { tlsCallerOf } from "../../../../../proto/rpc/tls-caller.ts";
import { type TlsIdentity, serverCredentials } from "../../../../../proto/rpc/tls.ts";
import { makeClusterCa } from "../../../../support/manager/cluster-ca.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { newUserKey } from "../../../../support/manager/users.ts";
import { handlersOf } from "./tunnel.ts";

const ROUTES: Routes = {
  ...TUNNEL_ROUTES,
  "GET /info": ({ caller }) => json(caller),
  "GET /events": ({ signal }) => stream(endless(signal), {}),
  "POST /images/load": async ({ body }) =>
    json((await Array.fromAsync(body, ({ length }) => length)).reduce((a, b) => a + b)),
};

async function* endless(signal: AbortSignal): AsyncGenerator<string> {
  yield "first\n";
  await aborted(signal);
}

export async function openPort(t: TestContext) {
  const clock = new ManualClock(0);
  const ca = await makeClusterCa({ seed: 1 });
  const { store } = ca;
  const state = { hasMajority: true };
  const catchUp = () =>
    state.hasMajority ? Promise.resolve() : Promise.reject(new SwarmError("Unavailable", "no quorum"));
  // Certificates need the real date.
  const dated = { ...systemClock, now: () => systemClock.now() + clock.monotonicMs() };
  const users = new UserDirectory({ store, clock: dated, random, catchUp });
  const authority = new UserAuthority({ clock: systemClock, random });
  const root = await authority.createRoot();
  await store.update((tx) => tx.userCas.create({ ...root, id: "ca", meta: Meta.create() }));

  const version = (_: unknown, { caller }: CallContext) => VersionResponse.create({ version: JSON.stringify(caller) });
  const local = handlersOf(LocalService, { version });
  const backend = { clock, logger, local, control: handlersOf(ControlService, {}) } as unknown as Backend;
  const server = new ApiServer({ routes: ROUTES, backend: Promise.resolve(backend), clock, logger });
  const api: Omit<RemoteApi, "signIns"> = {
    authenticate: ({ keyHash }, signal) => users.authenticate(keyHash, signal),
    acceptAs: (socket, peer) => server.acceptAs(socket, peer),
  };
  const nodes = new RpcServer({ logger, callerOf: tlsCallerOf });
  nodes.add(LocalService, local, sameAccess(LocalService, ["anonymous", "worker"]));
  const manager = { users, hasMajority: () => Promise.resolve(state.hasMajority) };
  const shared = new ClusterPort({
    api,
    manager,
    clock,
    logger,
    hosts: ["127.0.0.1"],
    toDashboard: (socket) => socket.destroy(),
    proven: (peer) => nodes.proven(peer),
  });
  const own = await ca.certify({ role: "manager" });
  const port = await nodes.listenTls(
    "127.0.0.1:0",
    serverCredentials(() => own),
    (socket, serve) => shared.route(socket, serve),
  );
  t.after(() => nodes.close(0));

  return {
    ca,
    clock,
    port,
    shared,
    state,
    users,
    addUser: async (name: string, lifetimeMs = 3_600_000): Promise<TlsIdentity> => {
      const { privateKey, publicKey } = newUserKey();
      const expiresAtMs = dated.now() + lifetimeMs;
      const credentials = [{ keyHash: authority.keyHash(publicKey), expiresAtMs }];
      await store.update((tx) =>
        tx.users.create(normalizeUser(User.create({ id: name, spec: { name }, credentials }))),
      );
      const certPem = await authority.issueClient(root, { name, publicKey, expiresAtMs });
      return { certPem, keyPem: privateKey, caPem: root.certPem };
    },
    change: async (name: string, edit: (user: NormalizedUser) => NormalizedUser | undefined): Promise<void> => {
      await store.update((tx) => {
        const edited = edit(tx.users.get(name) as NormalizedUser);
        if (edited === undefined) tx.users.remove(name);
        else tx.users.update(edited);
      });
    },
    /** Verifies the server against the user CA. */
    dial: async (identity?: TlsIdentity, options: ConnectionOptions = {}): Promise<TLSSocket> => {
      const own = identity && { cert: identity.certPem, key: identity.keyPem };
      const socket = connect({
        host: "127.0.0.1",
        port,
        servername: USER_SERVER_NAME,
        ca: root.certPem,
        ...own,
        ...options,
      });
      t.after(() => socket.destroy());
      await once(socket, "secureConnect");
      return socket.on("error", () => undefined);
    },
  };
}
