// GET /containers/{ref}/logs: sends one frame per line, as Docker does.

import { hostname } from "node:os";
import type { ContainerView } from "../../../../agent/index.ts";
import type { LogLineRecord } from "../../../../native/index.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { printLogTimestamp } from "../../../../proto/base/log-timestamp.ts";
import { jsonAttributes } from "../../../../proto/model/task/log-attributes.ts";
import { requestedConfigOf } from "../../../docker/json/container/requested.ts";
import { logDetails } from "../../../docker/json/log-details.ts";
import { type Output, outputStream } from "../server/response.ts";
import { HttpError } from "../server/errors.ts";
import type { Route } from "../route.ts";

const NEWLINE = Buffer.from("\n");

export const logs: Route = (request, { components }) => {
  const { query, ref, signal } = request;
  const streams = { stdout: query.boolean("stdout"), stderr: query.boolean("stderr") };
  if (!streams.stdout && !streams.stderr) throw invalid("Bad parameters: you must choose at least one stream");
  const container = components.engine.find(ref);
  const view = container.view();
  // On 501, Compose continues without this container's logs.
  if (view.config.container.logDriver === "none")
    throw new HttpError(501, "configured logging driver does not support reading");
  const range = { tail: query.tail(), sinceMs: query.timeMs("since"), untilMs: query.timeMs("until") };
  const records = container.logs({ ...streams, ...range, follow: query.boolean("follow") }, signal);
  const details = query.boolean("details") ? `${detailsOf(view)} ` : "";
  const prefix = query.boolean("timestamps")
    ? (atUs: number) => `${printLogTimestamp(atUs)} ${details}`
    : () => details;
  return outputStream(request, logOutput(records, prefix), view.config.container.tty);
};

export async function* logOutput(
  records: AsyncIterable<LogLineRecord>,
  prefix: (atUs: number) => string,
): AsyncGenerator<Output> {
  const isInLine = { stdout: false, stderr: false };
  for await (const record of records) {
    if (record.kind === "lost") {
      yield { stream: "stderr", data: Buffer.from(`tsswarm: ${record.lines} log lines are missing here\n`) };
      continue;
    }
    const stream = record.stderr ? "stderr" : "stdout";
    const before = Buffer.from(isInLine[stream] ? "" : prefix(record.atUs));
    isInLine[stream] = record.partial;
    yield { stream, data: Buffer.concat(record.partial ? [before, record.data] : [before, record.data, NEWLINE]) };
  }
}

/** Formats the tag, labels and environment variables that the log options select. */
function detailsOf({ config, id, imageId, name }: ContainerView): string {
  const { args, command, env, image: imageName, labels } = config.container;
  const container = { id, name, imageId, imageName, labels, env, args: [...command, ...args], hostname: hostname() };
  return logDetails(jsonAttributes(requestedConfigOf(config).logOptions, container));
}
