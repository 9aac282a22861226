// Reads the logs of all services of a stack.

import { childSignal } from "../../../proto/base/abort.ts";
import { SwarmError, exhausted, isSwarmError, notFound } from "../../../proto/base/errors.ts";
import { mergeByTime } from "../../../proto/base/merge-by-time.ts";
import { MergedStream } from "../../../proto/base/merge.ts";
import {
  type LogsMessage,
  type LogsRequest,
  StoreChange_Action,
  type TaskLogLine,
} from "../../../proto/gen/control.ts";
import { type NormalizedService, normalizeService } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { watch } from "../follow.ts";
import type { OperationClient } from "../operation.ts";
import { deployedServices } from "../operations/stack/deployed.ts";

/** Each service takes one call. */
const SERVICES_MAX = 200;

type Selection = Pick<LogsRequest, "follow" | "sinceMs" | "tail">;

/** Returns the IDs of the services that keep logs. Throws NotFound if the stack has no services. */
export async function loggingServices(client: OperationClient, stack: string): Promise<readonly string[]> {
  const services = await deployedServices(client, stack);
  if (services.length === 0) throw notFound(`stack ${stack} has no services`);
  if (services.length > SERVICES_MAX) throw exhausted(`stack ${stack} has over ${SERVICES_MAX} services: name one`);
  return services.filter(keepsLogs).map(({ id }) => id);
}

/** Lines are sorted by time, unless they are followed. Following includes new services, and ends only by the signal. */
export async function* stackLogs(
  parent: OperationClient,
  { stack, ...selection }: Selection & { readonly stack: string },
): AsyncGenerator<LogsMessage> {
  using reading = childSignal(parent.signal);
  const client = { ...parent, signal: reading.signal };
  try {
    const ids = await loggingServices(client, stack);
    if (!selection.follow) {
      yield* inOrder(ids.map((id) => serviceLogs(client, id, selection)));
      return;
    }
    const merged = new MergedStream<LogsMessage>();
    const known = new Set(ids);
    for (const id of ids) merged.add(serviceLogs(client, id, selection));
    const add = (id: string): void => {
      if (known.has(id) || merged.size > SERVICES_MAX) return;
      known.add(id);
      merged.add(serviceLogs(client, id, { ...selection, tail: undefined }));
    };
    merged.add(watchServices(client, stack, add));
    merged.seal();
    yield* merged;
  } finally {
    reading.abort(new SwarmError("Cancelled", "the logs are no longer read"));
  }
}

function keepsLogs({ spec }: NormalizedService): boolean {
  return spec.task.container.logDriver !== "none";
}

async function* serviceLogs(client: OperationClient, id: string, selection: Selection): AsyncGenerator<LogsMessage> {
  const request = { ...selection, serviceRef: id, taskRefs: [], stdout: true, stderr: true };
  try {
    yield* (await client.control()).logs(request, { signal: client.signal });
  } catch (error) {
    // A deploy has just removed the service.
    if (!isSwarmError(error, "NotFound")) throw error;
  }
}

async function* inOrder(streams: readonly AsyncIterable<LogsMessage>[]): AsyncGenerator<LogsMessage> {
  const notes: LogsMessage[] = [];
  async function* linesOf(stream: AsyncIterable<LogsMessage>): AsyncGenerator<readonly TaskLogLine[]> {
    for await (const message of stream) {
      if (message.warning !== "" || message.attributes !== undefined) notes.push({ ...message, lines: [] });
      if (message.lines.length > 0) yield message.lines;
    }
  }
  for await (const lines of mergeByTime(streams.map(linesOf), ({ line }) => line?.atUs ?? 0)) {
    yield* notes.splice(0);
    yield { lines, warning: "" };
  }
  yield* notes;
}

/** Yields nothing. It is a stream so that its failure ends the others. */
async function* watchServices(
  client: OperationClient,
  stack: string,
  onService: (id: string) => void,
): AsyncGenerator<never> {
  yield await watch<never>(client, { kinds: ["service"] }, ({ changes }) => {
    for (const { action, object } of changes) {
      if (object?.$case !== "service" || action === StoreChange_Action.REMOVE) continue;
      const service = normalizeService(object.value);
      if (service.spec.labels[STACK_LABEL] === stack && keepsLogs(service)) onService(service.id);
    }
    return undefined;
  });
}
