// The process that serves a manager's dashboard. It is separate from the daemon, so that rendering views and parsing
// stack files cannot stall or crash a manager. The daemon restarts it after any failure.

import type { Socket } from "node:net";
import { errorText } from "../../../proto/base/errors.ts";
import { type Dashboard, openDashboard } from "../server/dashboard.ts";
import type { AnswerSso } from "../server/http/sso.ts";
import { dropRoot, exitWithParent, yieldToDaemon } from "./confine.ts";
import type { DaemonMessage, ServerMessage } from "./messages.ts";
import { TicketHolder } from "./ticket-holder.ts";

// A failure to send means that the daemon is gone, which ends this process.
const send = (message: ServerMessage): void => void process.send?.(message, () => undefined);
let running: { readonly dashboard: Dashboard; readonly tickets: TicketHolder; readonly entry: string } | undefined;
const ssoCalls = new Map<number, (answer: Extract<DaemonMessage, { type: "sso" }>) => void>();
let lastSsoId = 0;

const sso: AnswerSso = (request) => {
  const id = ++lastSsoId;
  send({ type: "sso", id, ...request });
  return new Promise<string>((resolve, reject) => {
    ssoCalls.set(id, ({ isError, text }) => (isError ? reject(new Error(text)) : resolve(text)));
  }).finally(() => ssoCalls.delete(id));
};

async function start({ routerTls, settings, tls }: Extract<DaemonMessage, { type: "start" }>): Promise<void> {
  yieldToDaemon();
  await exitWithParent();
  const { entry, listen, origins, routeOrigins } = settings;
  const dashboard = await openDashboard({ listen, origins: [...origins, ...routeOrigins], tls, routerTls, sso });
  // No request is read before this, because the event loop has not polled since the server began to listen.
  dropRoot();
  running = { dashboard, entry, tickets: new TicketHolder(settings.cluster, send) };
  send({ type: "listening" });
}

function receive(message: DaemonMessage, socket: Socket | undefined): void {
  if (message.type === "start")
    start(message).catch((error: unknown) => {
      process.send?.({ type: "failed", message: errorText(error) } satisfies ServerMessage, () => process.exit(1));
    });
  else if (running === undefined) throw new Error(`the daemon sent "${message.type}" before the server listened`);
  else if (message.type === "ping") send({ type: "reply", id: message.id, text: "" });
  else if (message.type === "sso") ssoCalls.get(message.id)?.(message);
  else if (message.type === "certificate") running.dashboard.setCertificate(message.tls);
  else if (message.type === "router") {
    if (socket !== undefined) running.dashboard.acceptRouter(socket, Buffer.from(message.hello, "base64"));
  } else if (message.type === "revoke") running.tickets.revoke(message);
  else if (message.type === "link") {
    const onEnd = (): void => send({ type: "sign-out", ticket: message.ticket });
    const text = running.dashboard.link(running.tickets.accessOf(message.ticket, message.user), running.entry, onEnd);
    send({ type: "reply", id: message.id, text });
  } else running.tickets.settle(message, socket);
}

process.on("disconnect", () => process.exit(0));
process.on("message", (message: DaemonMessage, socket) => receive(message, socket as Socket | undefined));
