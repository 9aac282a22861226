// Connects a page's terminal to a one-off task of a service. When the stream closes, the task is removed.

import { invalid } from "../../../../../proto/base/errors.ts";
import type { StreamFrame } from "../../../../../proto/gen/streams.ts";
import { ResumableStream } from "../../../../../proto/rpc/resumable-stream.ts";
import { runCommand } from "../../../../client/operations/service/run.ts";
import type { TerminalItem, TerminalStreams } from "../../../api/terminal.ts";
import { operationClient } from "../../actions/client.ts";
import type { StreamContext } from "../../handlers.ts";
import { execOf, relayTerminal } from "../task/terminal.ts";

export async function* streamShell(
  { client, input, signal }: StreamContext,
  params: Partial<TerminalStreams["shell"]["params"]>,
): AsyncGenerator<TerminalItem> {
  const { args: entrypoint, ...options } = execOf(params);
  if (entrypoint.length === 0) throw invalid("the command is empty: enter one, such as sh");
  const stream = new ResumableStream();
  const request = { ...options, ref: params.service ?? "", entrypoint, args: [], withVolumes: false };
  // Removing the task needs a signal that outlasts the page.
  const lasting = operationClient({ client, signal: new AbortController().signal });
  const warnings: string[] = [];
  const send = async (frames: AsyncIterable<StreamFrame>): Promise<void> => {
    for await (const frame of frames) await stream.put(frame, signal);
  };
  async function* exec(frames: AsyncIterable<StreamFrame>): AsyncGenerator<StreamFrame> {
    const starting = Promise.withResolvers<undefined>();
    const exited = runCommand(lasting, { ...request, stream, cancel: signal }, (event) => {
      if (event.kind === "warning") warnings.push(event.message);
      else starting.resolve(undefined);
    }).finally(() => stream.end());
    // Sending fails only when the page has left, and the command's failure is thrown after its output.
    void Promise.allSettled([send(frames), exited]);
    await Promise.race([starting.promise, exited]);
    yield { frame: { $case: "started", value: {} } };
    for await (const message of stream.read()) if (message.frame?.$case !== "exit") yield message;
    yield { frame: { $case: "exit", value: { code: await exited } } };
  }
  for await (const item of relayTerminal({ input, exec }, signal))
    yield item.type === "started" ? { ...item, warnings } : item;
}
