// Keeps a hijacked connection's output apart from its header. Docker's Python SDK reads the header through a buffer and the output from
// the bare socket, so it loses any output that is already there when it reads the header.

import type { IncomingMessage } from "node:http";
import { hasUnreadBytes } from "../../../../native/index.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import type { BodyChunks } from "./response.ts";

/** A client that has not read the header by then gets the output anyway. */
const WAIT_MS_MAX = 10_000;
const POLL_MS_MAX = 50;
/**
 * Behind a proxy the SDK's reads are not visible. This delay gives it the head start that it gets while dockerd starts
 * the command.
 */
const SDK_DELAY_MS = 50;

/** Holds back the first chunk until the client has read the header. Input is not delayed. */
export async function* afterHeader(output: BodyChunks, message: IncomingMessage, signal: AbortSignal): BodyChunks {
  let isFirst = true;
  for await (const piece of output) {
    if (isFirst) await headerRead(message, signal);
    isFirst = false;
    yield piece;
  }
}

/** Uses the system clock because it waits for another process. */
async function headerRead({ socket, headers }: IncomingMessage, signal: AbortSignal): Promise<void> {
  // The header is a TLS record of its own, and one read returns one record.
  if ("encrypted" in socket) return;
  if (headers["user-agent"]?.startsWith("docker-sdk-python/") === true) await systemClock.sleep(SDK_DELAY_MS, signal);
  const deadlineMs = systemClock.monotonicMs() + WAIT_MS_MAX;
  for (let ms = 1; systemClock.monotonicMs() < deadlineMs; ms = Math.min(2 * ms, POLL_MS_MAX)) {
    if (!(await hasUnreadBytes(socket))) return;
    await systemClock.sleep(ms, signal);
  }
}
