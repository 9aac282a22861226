// POST /build. An invalid request or Dockerfile gets an HTTP error status. A failed build is reported in the last
// message.

import { BuildError } from "../../../../../agent/index.ts";
import { AssertionError } from "../../../../../proto/base/assert.ts";
import { invalid, isSwarmError } from "../../../../../proto/base/errors.ts";
import { type ApiResponse, prefetchFirst, progressStream } from "../../server/response.ts";
import type { ApiRequest } from "../../server/request.ts";
import { withStatuses } from "../../server/statuses.ts";
import { runBuild } from "../../images/restricted.ts";
import type { Backend, Route } from "../../route.ts";
import type { ParsedBuildRequest } from "../request.ts";
import { Progress, type TimedEvent } from "../progress.ts";
import { type RunningBuild, classicMessages, failureMessage, quietMessages } from "./lines.ts";
import { ignoredLimits, readBuild } from "./query.ts";

/** NotFound maps to 500 because clients read 404 as an unknown route. */
export const build: Route = withStatuses({ NotFound: 500, FailedPrecondition: 500 }, async (request, backend) => {
  const { query } = request;
  const version = query.string("version") || "1";
  if (version === "2") return buildTraced(request, backend);
  if (version !== "1") throw invalid(`invalid version "${version}": it must be 1 or 2`);
  const running = start(readBuild(request), request, backend);
  const messages = query.boolean("q") ? quietMessages(running) : classicMessages(running, ignoredLimits(query));
  return progressStream(await prefetchFirst(withFailure(messages)));
});

async function buildTraced(request: ApiRequest, backend: Backend): Promise<ApiResponse> {
  const { withSession, tracedMessages } = await import("./traced.ts");
  const running = start(await withSession(readBuild(request), request, backend), request, backend);
  return progressStream(
    await prefetchFirst(request.query.boolean("q") ? quietMessages(running) : tracedMessages(running)),
  );
}

function start(requested: ParsedBuildRequest, request: ApiRequest, backend: Backend): RunningBuild<TimedEvent> {
  const { signal } = request;
  const progress = new Progress(backend.clock);
  const result = runBuild(
    { ...requested, progress: (event) => progress.report(event, signal) },
    { backend, request },
    signal,
  );
  // The reader of the result may have disconnected.
  void result
    .finally(() => progress.end())
    .catch((error: unknown) => {
      if (error instanceof AssertionError) throw error;
    });
  return { events: progress.read(signal), result };
}

async function* withFailure(messages: AsyncIterable<unknown>): AsyncGenerator {
  let hasBegun = false;
  try {
    for await (const message of messages) {
      hasBegun = true;
      yield message;
    }
  } catch (error) {
    // Base images are pulled before the first line of output.
    const isOfStep = error instanceof BuildError && error.code !== "InvalidArgument";
    if (!isSwarmError(error) || !(hasBegun || isOfStep)) throw error;
    yield failureMessage(error);
  }
}
