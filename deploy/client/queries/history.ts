// A Control client that answers from a manager's history, through ReadPast.

import { ControlService } from "../../../proto/gen/control.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import type { CallOptions, Client, Method } from "../../../proto/rpc/methods.ts";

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
