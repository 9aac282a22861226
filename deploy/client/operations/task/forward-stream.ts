// The client's end of one port-forward stream, which leads to one task.

import type { Socket } from "node:net";
import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import { unavailable } from "../../../../proto/base/errors.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { Multiplexer } from "../../../../proto/rpc/forward/multiplexer.ts";
import type { OperationClient } from "../../operation.ts";
import { nodeFrames } from "./frames.ts";

/** Longer than the leader waits for the node. */
const OPEN_MS = 15_000;

export class ForwardStream {
  readonly taskId: string;
  readonly #multiplexer = new Multiplexer("client");
  #lastId = 0;
  #isRetired = false;

  private constructor(taskId: string) {
    this.taskId = taskId;
  }

  /** Resolves once the node has accepted the stream, which ends with the client's signal at the latest. */
  static async open(
    client: Pick<OperationClient, "clock" | "control" | "signal">,
    taskId: string,
    ports: readonly number[],
  ): Promise<ForwardStream> {
    const stream = new ForwardStream(taskId);
    const multiplexer = stream.#multiplexer;
    const signal = AbortSignal.any([client.signal, multiplexer.signal]);
    async function* requests(): AsyncGenerator<StreamFrame> {
      yield { frame: { $case: "open", value: { taskId, kind: { $case: "forward", value: { ports, user: "" } } } } };
      yield* multiplexer.output();
    }
    const frames = nodeFrames((await client.control()).portForward(requests(), { signal }), signal);
    const deadline = { clock: client.clock, ms: OPEN_MS, what: "reaching the task's node" };
    const started = withDeadline(deadline, (until) => abortable(frames.next(), until));
    started
      .then(async () => {
        for await (const frame of frames) if (frame?.$case === "connection") await multiplexer.receive(frame.value);
        throw unavailable("the node closed the stream");
      })
      .catch((error: unknown) => multiplexer.close(error));
    await started;
    return stream;
  }

  /** Aborts when the stream has ended. */
  get signal(): AbortSignal {
    return this.#multiplexer.signal;
  }

  /** Carries the connection to its end. Rejects only if it was not established, and the socket is then unused. */
  async forward(socket: Socket, port: number): Promise<void> {
    try {
      await this.#multiplexer.run(++this.#lastId, async (connection) => {
        await connection.connect(port);
        await connection.carry(socket);
      });
    } catch (error) {
      if (!socket.destroyed) throw error;
    } finally {
      if (this.#isRetired) this.retire();
    }
  }

  /** Ends the stream after its last connection, so that a stopping task can finish its responses. */
  retire(): void {
    this.#isRetired = true;
    if (this.#multiplexer.size === 0) this.#multiplexer.close(unavailable("the task is stopping"));
  }
}
