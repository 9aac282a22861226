// Turns a connection into a new one to any node's Docker API, through the leader and that node's agent session.

import { abortable } from "../../../../proto/base/abort.ts";
import { unavailable } from "../../../../proto/base/errors.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { toFrames } from "../../../../proto/rpc/stream-frames.ts";
import type { Backend, Route } from "../route.ts";
import { HttpError } from "../server/errors.ts";
import type { ApiRequest } from "../server/request.ts";
import { type BodyChunks, prefetchFirst } from "../server/response.ts";
import { connectToApi } from "./connection.ts";

type Talk = (input: AsyncIterable<Uint8Array>) => BodyChunks;

export const dialNode: Route = async (request, backend) => {
  if (request.header("Upgrade") !== "tcp") throw new HttpError(400, 'this request requires the header "Upgrade: tcp"');
  const { id } = await backend.control.getNode({ ref: request.ref }, request);
  const direct: Talk = (input) =>
    connectToApi((socket) => backend.acceptAs(socket, request.peer), input, request.signal);
  const talk = id === backend.manager()?.nodeId ? direct : await viaLeader(request, backend, id);
  return { kind: "hijack", headers: {}, talk };
};

/** Resolves once the node has accepted the connection, so that a failure is still an HTTP error. */
async function viaLeader(request: ApiRequest, { control }: Backend, node: string): Promise<Talk> {
  const { signal } = request;
  const input = Promise.withResolvers<AsyncIterable<Uint8Array>>();
  async function* requests(): AsyncGenerator<StreamFrame> {
    yield { frame: { $case: "open", value: { taskId: "", kind: { $case: "api", value: { node, user: "" } } } } };
    yield* toFrames("stdin", await abortable(input.promise, signal));
    yield { frame: { $case: "stdinClosed", value: {} } };
  }
  const output = outputOf(control.dialNode(requests(), request));
  // Releases the call even if the client disconnects before its output is read.
  signal.addEventListener("abort", () => void output.return().catch(() => undefined), { once: true });
  const started = await prefetchFirst(output);
  return (pieces) => {
    input.resolve(pieces);
    return started;
  };
}

/** The first piece is empty, and means that the node has accepted the connection. */
async function* outputOf(frames: AsyncIterable<StreamFrame>): AsyncGenerator<Uint8Array, void> {
  for await (const { frame } of frames) {
    if (frame?.$case === "started") yield new Uint8Array();
    else if (frame?.$case === "stdout") yield frame.value;
    else if (frame?.$case === "error") throw unavailable(frame.value.message);
    else if (frame?.$case === "exit") return;
  }
  throw unavailable("the connection to the node was lost");
}
