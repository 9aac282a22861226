// Passes the responses and errors of a user's call through the hiding of names.

import { ControlService } from "../../../proto/gen/control.ts";
import type { Call } from "../../../proto/rpc/intercept.ts";
import { NameHider } from "./hide-names.ts";
import type { Scope } from "../../lifecycle/users/scope/scope.ts";

type ControlCall = Call<ControlService>;

export function withHiddenNames(scope: Scope, call: ControlCall, serve: (call: ControlCall) => unknown): unknown {
  const hider = new NameHider(scope);
  const { requestStream, responseStream } = ControlService[call.name];
  async function* requests(): AsyncGenerator {
    let isFirst = true;
    for await (const request of call.input as AsyncIterable<unknown>) {
      // The hider keeps each request that it notes. Only a stack comes in parts. The other streams have no end and name
      // their subject first, so only that message is noted.
      if (isFirst || call.name === "deployStack") hider.noteRequest(request);
      isFirst = false;
      yield request;
    }
  }
  if (!requestStream) hider.noteRequest(call.input);
  const answer = (): unknown => serve(requestStream ? { ...call, input: requests() } : call);
  const fail = (error: unknown): never => {
    throw hider.error(error);
  };
  if (!responseStream) return Promise.try(answer).then((response) => hider.message(response), fail);
  return (async function* () {
    try {
      for await (const response of answer() as AsyncIterable<unknown>) yield hider.message(response);
    } catch (error) {
      fail(error);
    }
  })();
}
