// Service and task logs, collected from the nodes that have them. Each frame is one complete line, as the Docker CLI
// expects.

import { errorText, invalid, isSwarmError } from "../../../../proto/base/errors.ts";
import { printLogTimestamp } from "../../../../proto/base/log-timestamp.ts";
import { type LogsMessage, LogsRequest, type TaskLogAttributes } from "../../../../proto/gen/control.ts";
import { normalizeService, normalizeTask } from "../../../../proto/model/objects.ts";
import { logDetails } from "../../../docker/json/log-details.ts";
import { type JoinedLine, JoinedLines } from "../../../docker/json/swarm/joined-lines.ts";
import { type Output, outputStream } from "../server/response.ts";
import type { ApiRequest } from "../server/request.ts";
import type { Routes } from "../route.ts";
import { noteLoggedTask } from "./logged-tasks.ts";

export const SWARM_LOG_ROUTES: Routes = {
  "GET /services/{ref}/logs": async (request, { control }) => {
    const { id, spec } = normalizeService(await control.getService({ ref: request.ref }, request));
    const messages = control.logs({ ...readLogsRequest(request), serviceRef: id }, request);
    return outputStream(request, outputOf(messages, printer(id, request)), spec.task.container.tty);
  },
  "GET /tasks/{ref}/logs": async (request, { control }) => {
    const { id, serviceId, spec } = normalizeTask(await control.getTask({ ref: request.ref }, request));
    const messages = control.logs({ ...readLogsRequest(request), taskRefs: [id] }, request);
    return outputStream(request, outputOf(messages, printer(serviceId, request)), spec.container.tty);
  },
};

type Printer = (line: JoinedLine, attributes: TaskLogAttributes | undefined) => Output;

const WARNINGS_MAX = 10;

function readLogsRequest({ query }: ApiRequest): LogsRequest {
  const [stdout, stderr] = [query.boolean("stdout"), query.boolean("stderr")];
  if (!stdout && !stderr) throw invalid("Bad parameters: you must choose at least one stream");
  const sinceMs = Math.max(0, Math.floor(query.timeMs("since")));
  return LogsRequest.create({ stdout, stderr, sinceMs, follow: query.boolean("follow"), tail: query.tail() });
}

/** Reports missing logs at the end, because clients stop reading at the first failure. */
async function* outputOf(messages: AsyncIterable<LogsMessage>, printLine: Printer): AsyncGenerator<Output> {
  const joined = new JoinedLines();
  const warnings = new Set<string>();
  const byTask = new Map<string, TaskLogAttributes>();
  const print = (line: JoinedLine): Output => printLine(line, byTask.get(line.first.taskId));
  try {
    for await (const { attributes, lines, warning } of messages) {
      if (attributes !== undefined) byTask.set(attributes.taskId, attributes);
      if (warning !== "" && warnings.size < WARNINGS_MAX) warnings.add(warning);
      yield* lines.flatMap((part) => joined.take(part) ?? []).map(print);
    }
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    warnings.add(errorText(error));
  }
  yield* joined.rest().map(print);
  if (warnings.size > 0)
    yield { stream: "failure", data: Buffer.from(`incomplete log stream: ${[...warnings].join("; ")}\n`) };
}

function printer(serviceId: string, { query }: ApiRequest): Printer {
  const [withTime, withDetails] = [query.boolean("timestamps"), query.boolean("details")];
  return ({ data, first, isTerminated }, attributes) => {
    const { line, nodeId, taskId } = first;
    if (withDetails) noteLoggedTask(first, serviceId);
    const time = withTime ? `${printLogTimestamp(line?.atUs ?? 0)} ` : "";
    const ids = {
      "com.docker.swarm.node.id": nodeId,
      "com.docker.swarm.service.id": serviceId,
      "com.docker.swarm.task.id": taskId,
    };
    const details = withDetails ? `${logDetails({ ...attributes?.values, ...ids })} ` : "";
    const end = isTerminated || withTime || withDetails ? "\n" : "";
    return {
      stream: line?.stderr === true ? "stderr" : "stdout",
      data: Buffer.concat([Buffer.from(time + details), data, Buffer.from(end)]),
    };
  };
}
