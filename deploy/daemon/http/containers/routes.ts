// The container lifecycle routes, from create to remove.

import type { EngineContainer, StopOptions, WaitCondition } from "../../../../agent/index.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { requestedConfigOf, updatedDescription } from "../../../docker/json/container/requested.ts";
import { withUpdatedLimits } from "../../../docker/json/container/read-limits.ts";
import { graceMsOf, readSignal } from "../../../docker/json/container/read-process.ts";
import { checkUpdatable } from "../../../docker/json/container/unsupported.ts";
import { Fields } from "../../../docker/json/fields.ts";
import type { Responses } from "../../../docker/json/responses.ts";
import { empty, json, jsonStream } from "../server/response.ts";
import type { Query } from "../server/query.ts";
import type { CheckedRoute, Route, Routes } from "../route.ts";
import { attach, terminalSize } from "./attach.ts";
import { create } from "./create.ts";
import { EXEC_ROUTES } from "./exec.ts";
import { closedDynamicPorts } from "./firewall.ts";
import { inspect } from "./inspect.ts";
import { list, prune } from "./list.ts";
import { logs } from "./logs.ts";

const CONDITIONS: Readonly<Record<string, WaitCondition>> = {
  "": "not-running",
  "not-running": "not-running",
  "next-exit": "next-exit",
  removed: "removed",
};

/** `act` returns false if there was nothing to do. */
function actionRoute(act: (container: EngineContainer, query: Query) => Promise<unknown>, status = 204): Route {
  return async ({ query, ref }, { components }) =>
    empty((await act(components.engine.find(ref), query)) === false ? 304 : status);
}

function stopOptions(query: Query): StopOptions {
  const [signal, seconds] = [query.string("signal"), query.integer("t")];
  return {
    signalNumber: signal === "" ? undefined : readSignal(signal),
    graceMs: seconds === undefined ? undefined : graceMsOf(seconds),
  };
}

function remove(container: EngineContainer, query: Query): Promise<void> {
  if (query.boolean("link")) throw invalid("removing a link is not supported: recreate the container without it");
  return container.remove({ force: query.boolean("force"), volumes: query.boolean("v") });
}

const start: Route = async (request, { components }) => {
  // Docker allows for bodies such as "null".
  if (Number(request.header("Content-Length")) > 7)
    throw invalid("a start takes no request body: send the settings when you create the container");
  const container = components.engine.find(request.ref);
  if (!(await container.start({ size: requestedConfigOf(container.view().config).size }))) return empty(304);
  // Docker's clients expect no body.
  const Warnings = request.query.boolean("tsswarm-form") ? closedDynamicPorts(container.view(), components) : [];
  return Warnings.length > 0 ? json({ Warnings }) : empty(204);
};

/** Clients start the container only after they receive this response's headers. */
const wait: CheckedRoute<"POST /containers/{ref}/wait"> = ({ query, ref, signal, version }, { components }) => {
  const condition = Fields.of({ condition: query.string("condition") }).choice("condition", CONDITIONS);
  const container = components.engine.find(ref);
  // The body starts in the same tick as the headers are written, so no exit is missed.
  async function* result(): AsyncGenerator<Responses["POST /containers/{ref}/wait"]> {
    const { exitCode, error } = await container.wait(condition, signal);
    // A start failure is already reported by the start request. The Docker CLI would print it twice.
    const isStartError = container.view().state.startedAtMs === 0 && error === container.view().state.error;
    const none = version < 42 ? null : undefined;
    yield { StatusCode: exitCode, Error: error === "" || isStartError ? none : { Message: error } };
  }
  return jsonStream(result());
};

const update: CheckedRoute<"POST /containers/{ref}/update"> = async (request, { components }) => {
  const sent = await request.json();
  // Before API 1.40, the limit cannot be updated, and clients always send 0.
  const body = request.version < 40 ? Fields.of({ ...sent.json, PidsLimit: undefined }) : sent;
  checkUpdatable(body);
  await components.engine
    .find(request.ref)
    .update((config) => ({ ...withUpdatedLimits(config, body), description: updatedDescription(config, body) }));
  return json({ Warnings: null });
};

export const CONTAINER_ROUTES: Routes = {
  "GET /containers/json": list,
  "POST /containers/create": create,
  "POST /containers/prune": prune,
  "GET /containers/{ref}/json": inspect,
  "GET /containers/{ref}/logs": logs,
  "POST /containers/{ref}/attach": attach,
  "POST /containers/{ref}/wait": wait,
  "POST /containers/{ref}/update": update,
  "POST /containers/{ref}/start": start,
  "POST /containers/{ref}/stop": actionRoute((container, query) => container.stop(stopOptions(query))),
  "POST /containers/{ref}/restart": actionRoute((container, query) => container.restart(stopOptions(query))),
  "POST /containers/{ref}/kill": actionRoute((container, query) =>
    container.kill(readSignal(query.string("signal") || "KILL")),
  ),
  "POST /containers/{ref}/pause": actionRoute((container) => container.pause()),
  "POST /containers/{ref}/unpause": actionRoute((container) => container.unpause()),
  "POST /containers/{ref}/rename": actionRoute((container, query) => container.rename(query.string("name"))),
  "POST /containers/{ref}/resize": actionRoute((container, query) => container.resize(terminalSize(query)), 200),
  "DELETE /containers/{ref}": actionRoute(remove),
  ...EXEC_ROUTES,
};
