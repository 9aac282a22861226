// Builds the context overrides for --at, which send Control calls through ReadPast.

import { printTimestamp } from "../../../proto/base/timestamp.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { InfoResponse, type LocalService } from "../../../proto/gen/local.ts";
import type { CallOptions, Client, Method } from "../../../proto/rpc/methods.ts";
import type { Context } from "../context.ts";
import { parsePastTime, printHistoryNotice } from "./source.ts";

export async function contextAt(present: Context, at: string): Promise<Pick<Context, "control" | "local" | "now">> {
  const atMs = parsePastTime(at, { name: "at", nowMs: present.now() });
  const local = await present.local();
  const source = await local.openPast({ atMs }, { signal: present.signal });
  printHistoryNotice(present, source, `As of ${printTimestamp(atMs)}`);
  // Commands call Info for the node's ID, and the real call would wait for a leader.
  const info = InfoResponse.create({ nodeId: source.nodeId, isManager: true });
  return {
    control: () => Promise.resolve(controlAt(local, atMs)),
    local: () => Promise.resolve({ ...local, info: () => Promise.resolve(info) }),
    now: () => atMs,
  };
}

export function controlAt(local: Client<LocalService>, atMs: number): Client<ControlService> {
  const entries = Object.entries<Method>(ControlService).map(([method, codec]) => {
    async function* stream(requested: never, options: CallOptions): AsyncGenerator {
      const request = codec.requestSerialize(requested);
      for await (const { response } of local.readPast({ atMs, method, request }, options))
        yield codec.responseDeserialize(Buffer.from(response));
    }
    const unary = async (requested: never, options: CallOptions): Promise<unknown> =>
      (await Array.fromAsync(stream(requested, options)))[0];
    return [method, codec.responseStream ? stream : unary];
  });
  return Object.fromEntries(entries) as Client<ControlService>;
}
