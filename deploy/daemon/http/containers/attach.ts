// POST /containers/{ref}/attach: streams a container's past and live output, and forwards its input.

import type { TerminalSize } from "../../../../agent/index.ts";
import { DetachKeys } from "../../../docker/json/detach-keys.ts";
import { Fields } from "../../../docker/json/fields.ts";
import { type Output, framed, outputType } from "../server/response.ts";
import type { Query } from "../server/query.ts";
import type { Route } from "../route.ts";
import { AttachSession } from "./attach-session.ts";
import { logOutput } from "./logs.ts";

export const attach: Route = async (request, { clock, components }) => {
  const { query, ref, signal } = request;
  const container = components.engine.find(ref);
  const { config, state } = container.view();
  const { tty, logDriver } = config.container;
  const keys = DetachKeys.of(query.string("detachKeys"));
  const streams = { stdout: query.boolean("stdout"), stderr: query.boolean("stderr") };
  const wanted = {
    ...streams,
    stdin: query.boolean("stdin") && config.options.openStdin,
    keys: tty ? keys : undefined,
    endsWithInput: !config.options.stdinOnce || (!streams.stdout && !streams.stderr),
    onDetach: () => container.publish("detach"),
  };
  const live = query.boolean("stream")
    ? new AttachSession(await container.attach(wanted, signal), wanted, signal)
    : undefined;
  const hasBacklog = query.boolean("logs") && logDriver !== "none" && state.startedAtMs > 0;
  const backlog = { ...streams, follow: false, tail: undefined, sinceMs: 0, untilMs: clock.now() + 1 };
  async function* output(input: AsyncIterable<Uint8Array>): AsyncGenerator<Output> {
    if (hasBacklog) yield* logOutput(container.logs(backlog, signal), () => "");
    if (live !== undefined) yield* live.talk(input);
  }
  return { kind: "hijack", headers: outputType(request, tty), talk: (input) => framed(output(input), tty) };
};

export function terminalSize(query: Query): TerminalSize {
  const given = Fields.of({ h: query.integer("h"), w: query.integer("w") });
  const range = { min: 0, max: 65_535 };
  return { rows: given.integer("h", range), columns: given.integer("w", range) };
}
