// Sends container lifecycle events to Redis. Only the actions and attributes listed here leave the node, because labels
// and exec commands may contain passwords.

import type { RecordSink } from "../../proto/model/redis/sink.ts";
import { CONTAINER_EVENTS, eventRecord } from "../../proto/model/redis/events.ts";
import type { EngineEvent } from "./events.ts";

const ACTIONS = /^(create|start|restart|kill|oom|die|stop|destroy|pause|unpause|rename|update|health_status: \w+)$/;
const ATTRIBUTES =
  /^(name|oldName|image|by|exitCode|signal|execDuration|com\.docker\.(swarm\.(node|service|task)\.(id|name)|stack\.namespace))$/;

export function offerEvent(redis: RecordSink, event: EngineEvent, hostname: string): void {
  if (!redis.isSet || event.type !== "container" || !ACTIONS.test(event.action)) return;
  const container = Object.entries(event.attributes).filter(([name]) => ATTRIBUTES.test(name));
  const attributes = { ...Object.fromEntries(container), node: hostname };
  redis.offer(CONTAINER_EVENTS, eventRecord({ ...event, attributes, index: 0, place: 0 }));
}
