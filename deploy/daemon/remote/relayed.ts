// Serves a connection to the Docker API that the leader relays over the agent's session. A worker knows no users, so it
// relies on the leader, which admits only admins and managers' local callers and names the one who is calling.

import type { ApiOpen, StreamFrame } from "../../../proto/gen/streams.ts";
import { sanitizeUserName } from "../../../proto/rpc/caller.ts";
import { inputBytes, toFrames } from "../../../proto/rpc/stream-frames.ts";
import type { Peer } from "../http/server/peer.ts";
import { connectToApi } from "../http/tunnels/connection.ts";
import type { RemoteApi } from "./api.ts";

export async function* serveRelayed(
  api: Pick<RemoteApi, "acceptAs">,
  { input, open }: { readonly open: ApiOpen; readonly input: AsyncIterable<StreamFrame> },
  signal: AbortSignal,
): AsyncGenerator<StreamFrame> {
  const caller = { kind: "local", user: sanitizeUserName(open.user), isRelayed: true } as const;
  const peer: Peer = { caller, isOnUnixSocket: false };
  yield { frame: { $case: "started", value: {} } };
  yield* toFrames(
    "stdout",
    connectToApi((socket) => api.acceptAs(socket, peer), inputBytes(input), signal),
  );
  yield { frame: { $case: "exit", value: { code: 0 } } };
}
