// The transports for a context, a remote host or --node. A command stays with the daemon that it reached first, because
// images, builds and containers belong to one node. Only uploads and calls to the cluster's API move on.

import { abortable } from "../../../../proto/base/abort.ts";
import { isSwarmError, unlessInvalid } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { Connect } from "../../../../proto/rpc/http2/calls.ts";
import { parseEndpoint } from "../../contexts/endpoint.ts";
import { ENDPOINTS_MAX } from "../../contexts/parse.ts";
import { resolveSelection } from "../../contexts/resolve.ts";
import { type Env, type Selection, type Target, socketPathOf } from "../../contexts/selection.ts";
import { readContext, writeContext } from "../../contexts/store.ts";
import { HttpTransport } from "../http.ts";
import { openHttpTransport } from "../open-http.ts";
import type { Transports } from "../transports.ts";
import { type Candidates, contextFor } from "./commands.ts";
import { CurrentManager } from "./current-manager.ts";
import { type Chosen, chooseEndpoint, isTemporary } from "./failover.ts";
import { Link } from "./link.ts";
import { SSH_CONNECT_MS } from "./ssh.ts";
import { nodeDialer, upgradeToRpc } from "./upgrade.ts";

const UPGRADE_MS = 20_000;

export interface RemoteOptions {
  readonly target: Target;
  readonly selection: Selection;
  /** Such as "swarm leave". */
  readonly command: string;
  readonly mayPrompt: boolean;
  readonly warn: (text: WarningText) => void;
  /** Cancels calls. */
  readonly signal: AbortSignal;
  /** Closes connections, which some calls still need after Ctrl-C. */
  readonly closed: AbortSignal;
}

const WAIT_MS = 2_000;

/** Returns a path if the selection is only a local socket. Throws if it is invalid, or unfit for the command. */
export function openRemote(options: RemoteOptions): Transports | string {
  const { command, selection, signal, target } = options;
  const all = resolveSelection(selection, target);
  const path = socketPathOf(all.endpoints[0] ?? "");
  if (path !== undefined && target.node === undefined) return path;
  const context = contextFor(command, all, options);
  const upgradeMs = UPGRADE_MS + (context.endpoints.some((url) => url.startsWith("ssh:")) ? SSH_CONNECT_MS : 0);
  const open = (endpoints: readonly string[]): Promise<Link> => openLink({ ...context, endpoints }, options);
  const manager = new CurrentManager({ ...options, endpoints: context.endpoints, open });
  const link = (): Promise<Link> => manager.link();
  const sessions = new WeakMap<Link, Connect>();
  const session = async (to: Link): ReturnType<Connect> => {
    const { reconnecting } = await import("./rpc.ts");
    const connect = sessions.get(to) ?? reconnecting(to.peer, () => upgradeToRpc(to, upgradeMs));
    sessions.set(to, connect);
    return connect();
  };
  let controlLink = link;
  const controlSession: Connect = async () => {
    const used = controlLink;
    const to = await used();
    return session(to).catch(async (error: unknown) => {
      const isGone = isSwarmError(error, "Unavailable", "DeadlineExceeded") || isTemporary(error);
      // One TLS endpoint may stand for several managers.
      if (!isGone || (context.endpoints.length === 1 && context.tls === undefined)) throw error;
      if (controlLink === used) controlLink = shared(() => openLink(context, options));
      return session(await controlLink());
    });
  };
  return {
    http: async () => new HttpTransport(manager.ready ?? (await abortable(link(), signal)), signal),
    local: async () => {
      const { LocalService } = await import("../../../../proto/gen/local.ts");
      return (await import("./rpc.ts")).createRemoteClient(LocalService, async () => session(await link()));
    },
    control: async () => {
      const { ControlService } = await import("../../../../proto/gen/control.ts");
      return (await import("./rpc.ts")).createRemoteClient(ControlService, controlSession);
    },
    mayBeUser: () => Promise.resolve(context.tls !== undefined && target.node === undefined),
    ...(target.node === undefined && { upload: (send, how) => manager.upload(send, how) }),
    signal,
  };
}

async function openLink(context: Candidates, options: RemoteOptions): Promise<Link> {
  const { node } = options.target;
  const path = socketPathOf(context.endpoints[0] ?? "");
  const through = (manager: (signal: AbortSignal) => HttpTransport, ref: string): Link =>
    new Link(`node ${ref}`, nodeDialer(manager, ref), options.closed);
  if (path !== undefined && node !== undefined) return through((signal) => openHttpTransport(path, signal), node);
  const { link } = await openManager(context, options);
  return node === undefined ? link : through((signal) => new HttpTransport(link, signal), node);
}

async function openManager(context: Candidates, options: RemoteOptions): Promise<Chosen> {
  const { closed, mayPrompt, selection, target, warn } = options;
  const { env } = target;
  const chosen = await chooseEndpoint(context, { env, mayPrompt }, closed);
  if (chosen.skipped !== undefined)
    warn(asWarning("manager-skipped", `WARNING: using ${chosen.link.peer}. ${chosen.skipped}`));
  if (chosen.isClusterPort && selection.kind === "context")
    // The command works without it, for example in a read-only home directory, and the next command tries again.
    await refreshManagers(chosen.link, { env, name: selection.name, cert: context.tls?.cert }).catch(() => undefined);
  return chosen;
}

/** Calls `open` once, or again after it has failed. */
function shared<T>(open: () => Promise<T>): () => Promise<T> {
  let opened: Promise<T> | undefined;
  return () =>
    (opened ??= open().catch((error: unknown) => {
      opened = undefined;
      throw error;
    }));
}

/**
 * Keeps a saved context's list of managers up to date. Adds new managers and drops former ones. Other endpoints, such
 * as public addresses, and the order are preserved.
 */
async function refreshManagers(
  link: Link,
  { cert, env, name }: { readonly env: Env; readonly name: string; readonly cert: string | undefined },
): Promise<void> {
  const http = new HttpTransport(link, AbortSignal.any([link.signal, AbortSignal.timeout(WAIT_MS)]));
  const { Swarm } = (await http.object("GET /info", {})) as {
    readonly Swarm?: { readonly RemoteManagers?: readonly { readonly Addr: string }[] | null };
  };
  const managers = (Swarm?.RemoteManagers ?? [])
    .map(({ Addr }) => `tcp://${Addr}`)
    .filter((url) => unlessInvalid(() => parseEndpoint(url)) !== undefined)
    .slice(0, ENDPOINTS_MAX)
    .sort();
  // The context may have been replaced since the command started.
  const saved = readContext(env, name);
  if (managers.length === 0 || saved.tls?.cert !== cert || managers.join() === saved.managers?.join()) return;
  const retained = saved.endpoints.filter(
    (url) => url === link.peer || saved.managers?.includes(url) !== true || managers.includes(url),
  );
  const endpoints = [...new Set([...retained, ...managers])].slice(0, ENDPOINTS_MAX);
  await writeContext(env, name, { ...saved, endpoints, managers });
}
