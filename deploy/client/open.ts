// Opens the client for the daemon that the flags, the environment or the saved context select. Nothing connects until
// the first call, and code for remote daemons is loaded only for them.

import { childSignal } from "../../proto/base/abort.ts";
import { SwarmError, invalid } from "../../proto/base/errors.ts";
import type { WarningText } from "../../proto/base/warning.ts";
import { type Selection, type Target, localHost, select, socketPathOf } from "./contexts/selection.ts";
import type { Connection } from "./transport/grpc.ts";
import { type DaemonClient, createDaemonClient } from "./client.ts";
import { ofSupportedDaemon } from "./transport/supported-daemon.ts";
import type { Transports } from "./transport/transports.ts";

export type { Target };

export interface OpenClient {
  readonly client: DaemonClient;
  /** Names the CLI command, such as "swarm leave", before any call. Throws if it cannot go to the selected daemon. */
  readonly prepare: (command: string) => Promise<void>;
  readonly close: () => void;
}

/** The hidden command that shell completion scripts call. */
export const COMPLETE = "__complete";

/** `warn` is told when a call goes to another manager than the context's first. */
export function openClient(
  target: Target,
  signal: AbortSignal,
  warn: (text: WarningText) => void = () => undefined,
): OpenClient {
  const calls = childSignal(signal);
  const closed = new AbortController();
  let command = "";
  let connection: Promise<Connection> | undefined;
  const onSocket = (path: string): Transports => {
    const connect = (): Promise<Connection> =>
      (connection ??= import("./transport/grpc.ts").then(({ openConnection }) =>
        openConnection(path, target.env["SUDO_USER"]),
      ));
    return {
      local: async () => (await connect()).local(),
      control: async () => (await connect()).control(),
      http: async () => (await import("./transport/open-http.ts")).openHttpTransport(path, calls.signal),
      socketPath: () => Promise.resolve(path),
      signal: calls.signal,
    };
  };
  const choose = async (): Promise<Transports> => {
    const selection = selectFor(command, target);
    const path = selection.kind === "host" && target.node === undefined ? socketPathOf(selection.host) : undefined;
    if (path !== undefined) return onSocket(path);
    const options = { target, selection, command, warn, mayPrompt: command !== COMPLETE };
    const remote = (await import("./transport/remote/open.ts")).openRemote({
      ...options,
      signal: calls.signal,
      closed: closed.signal,
    });
    return typeof remote === "string" ? onSocket(remote) : remote;
  };
  let chosen: Promise<Transports> | undefined;
  const transports = (): Promise<Transports> => (chosen ??= choose().then(ofSupportedDaemon));
  const client = createDaemonClient({
    local: async () => (await transports()).local(),
    control: async () => (await transports()).control(),
    http: async () => (await transports()).http(),
    mayBeUser: async () => (await (await transports()).mayBeUser?.()) ?? false,
    socketPath: async () => (await transports()).socketPath?.(),
    upload: async (send, options) => (await transports()).upload?.(send, options) ?? send(),
    signal: calls.signal,
  });
  const prepare = async (name: string): Promise<void> => {
    command = name;
    // Every other command fails on its first call, and some need no daemon. Doctor ignores errors of its calls.
    if (name === "doctor") await transports();
    else if (name.startsWith("lab ") && (target.host ?? target.context ?? target.node) !== undefined)
      throw invalid("a lab runs on this host: remove --host, --context and --node");
  };
  const close = (): void => {
    // Abandoned calls would keep the process alive.
    const reason = new SwarmError("Cancelled", "the command has ended");
    calls.abort(reason);
    closed.abort(reason);
    // A failure to connect was already reported to the caller.
    void connection?.then(
      (open) => open.close(),
      () => undefined,
    );
  };
  const another = (node?: string): DaemonClient => {
    const other = openClient({ ...target, node }, signal);
    closed.signal.addEventListener("abort", other.close, { once: true });
    return other.client;
  };
  return {
    client: target.node === undefined ? { ...client, onNode: another, onAnyManager: another } : client,
    prepare,
    close,
  };
}

/** The remote end of ssh:// must reach the daemon of its host, whatever context the account there uses. */
function selectFor(command: string, target: Target): Selection {
  const isImplicit = command === "system dial-stdio" && (target.host ?? target.context) === undefined;
  return isImplicit ? { kind: "host", host: localHost(target.env) } : select(target);
}
