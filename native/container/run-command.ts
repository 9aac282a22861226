// Runs a command to its end in a container, with the container's user and environment.

import { abortable } from "../../proto/base/abort.ts";
import type { Container } from "../types.ts";

const SIGKILL = 9;

/** Returns the exit code. An abort kills the command. The output is redacted, because callers store it. */
export async function runCommand(
  container: Pick<Container, "exec">,
  { args, onOutput }: { readonly args: readonly string[]; readonly onOutput: (chunk: Buffer) => void },
  signal: AbortSignal,
): Promise<number> {
  const plain = { env: [], cwd: "", user: "", tty: false, stdin: false, size: undefined };
  const session = await container.exec({ args, ...plain, ignoresChildren: true, isRedacted: true }, signal);
  const streams = [session.stdout, session.stderr];
  const drain = (): void => {
    for (const stream of streams) {
      for (let chunk = read(stream); chunk !== null; chunk = read(stream)) onOutput(chunk);
    }
  };
  for (const stream of streams) {
    stream.on("readable", drain);
    // `wait` reports a broken session.
    stream.on("error", () => undefined);
  }
  const ended = session.wait();
  try {
    return await abortable(ended, signal);
  } catch (error) {
    session.kill(SIGKILL);
    throw error;
  } finally {
    drain();
    session.close();
  }
}

function read(stream: NodeJS.ReadableStream): Buffer | null {
  const chunk = stream.read() as Buffer | string | null;
  return typeof chunk === "string" ? Buffer.from(chunk) : chunk;
}
