// Formats a build as the output of Docker's classic builder. Clients search this text for the image ID.

import { StringDecoder } from "node:string_decoder";
import type { BuildEvent, BuildResult } from "../../../../../agent/index.ts";
import { errorText, isSwarmError } from "../../../../../proto/base/errors.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";

const QUIET_LENGTH_MAX = 1024 * 1024;

export interface RunningBuild<Event = BuildEvent> {
  readonly events: AsyncIterable<Event>;
  readonly result: Promise<BuildResult>;
}

export async function* classicMessages({ events, result }: RunningBuild, leftOut: readonly string[]): AsyncGenerator {
  for await (const stream of lines(events)) yield { stream };
  const { imageId, tags } = await result;
  yield { aux: { ID: imageId } };
  if (leftOut.length > 0)
    yield {
      stream: asWarning(
        "build-limits-ignored",
        `[Warning] These limits do not apply to builds: ${leftOut.join(", ")}\n`,
      ),
    };
  yield { stream: `Successfully built ${shortId(imageId)}\n` };
  for (const tag of tags) yield { stream: `Successfully tagged ${tag}\n` };
}

/** Yields only the image ID or, if the build fails, the tail of the suppressed output. */
export async function* quietMessages({ events, result }: RunningBuild): AsyncGenerator {
  let text = "";
  for await (const line of lines(events)) {
    text += line;
    if (text.length > 2 * QUIET_LENGTH_MAX) text = text.slice(-QUIET_LENGTH_MAX);
  }
  try {
    yield { stream: `${(await result).imageId}\n` };
  } catch (error) {
    if (text !== "") yield { stream: text };
    throw error;
  }
}

/** The Docker CLI uses `code` as its exit code. */
export function failureMessage(error: unknown): unknown {
  const { exitCode, command = "" } = isSwarmError(error) ? error.details : {};
  if (exitCode === undefined) return { errorDetail: { message: errorText(error) }, error: errorText(error) };
  const message = `The command '${command}' returned a non-zero code: ${exitCode}`;
  return { errorDetail: { code: Number(exitCode), message }, error: message };
}

async function* lines(events: AsyncIterable<BuildEvent>): AsyncGenerator<string> {
  /** A multibyte character may be split across two chunks. */
  const decoders = new Map<string, StringDecoder>();
  for await (const event of events) {
    if (event.kind !== "log") {
      yield* stepLines(event);
      continue;
    }
    const key = event.step.id + event.stream;
    const decoder = decoders.get(key) ?? new StringDecoder();
    decoders.set(key, decoder);
    const text = decoder.write(event.bytes);
    yield event.stream === "stdout" ? text : `\u001b[91m${text}\u001b[0m`;
  }
}

function stepLines(event: BuildEvent): string[] {
  const { instruction } = event.step;
  if (event.kind === "warning") return [`[Warning] ${event.text}\n`];
  if (event.kind === "started" && event.step.isNotice === true) return [`${event.step.name}\n`];
  if (instruction === undefined) return [];
  if (event.kind === "started") return [`Step ${instruction.number}/${instruction.count} : ${instruction.text}`, "\n"];
  if (event.kind === "running") return [` ---> Running in ${shortId(event.containerId)}\n`];
  if (event.kind !== "done") return [];
  const isCached = event.isCached && !/^from\s/i.test(instruction.text);
  return [...(isCached ? [" ---> Using cache\n"] : []), ` ---> ${shortId(event.resultId)}\n`];
}

function shortId(id: string): string {
  return id.replace("sha256:", "").slice(0, 12);
}
