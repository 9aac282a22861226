// Serves one page's WebSocket: signs it in, then runs its views and streams.

import type { WebSocket } from "ws";
import { Queue } from "../../../../proto/base/queue.ts";
import { diff } from "../../api/patch.ts";
import type { PageMessage, ServerMessage } from "../../api/protocol.ts";
import type { Account } from "../account.ts";
import { failureOf } from "../failure.ts";

export function serveSocket(socket: WebSocket, accounts: ReadonlyMap<string, Account>): void {
  const send = (message: ServerMessage): void => socket.send(JSON.stringify(message));
  const calls = new Map<number, { readonly stop: AbortController; readonly input: Queue<unknown> }>();
  let account: Account | undefined;
  const run = async (to: Account, message: Extract<PageMessage, { name: string }>): Promise<void> => {
    const { id } = message;
    const [stop, input] = [new AbortController(), new Queue<unknown>(256)];
    calls.set(id, { stop, input });
    let sent: unknown;
    if (message.type === "stream")
      for await (const value of to.stream({ ...message, input }, stop.signal)) send({ type: "item", id, value });
    else
      for await (const state of to.view(message, stop.signal)) {
        const patch = diff(sent, state);
        sent = state;
        if (patch !== undefined) send({ type: "patch", id, patch });
      }
  };
  socket.on("close", () => calls.forEach(({ stop }) => stop.abort()));
  socket.on("message", (data: Buffer) => {
    const message = JSON.parse(data.toString()) as PageMessage;
    if (message.type === "hello") {
      const session = message.link ?? message.session ?? "";
      account = accounts.get(session);
      send(account === undefined ? { type: "signed-out", reason: "" } : { type: "welcome", session });
    } else if (account !== undefined && "name" in message)
      run(account, message).then(
        () => send({ type: "end", id: message.id }),
        (error: unknown) => send({ type: "end", id: message.id, error: failureOf(error) }),
      );
    else if (message.type === "close") calls.get(message.id)?.stop.abort();
    else if (message.type === "input")
      void calls.get(message.id)?.input.put(message.value, new AbortController().signal);
  });
}
