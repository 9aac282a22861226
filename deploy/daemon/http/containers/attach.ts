// POST /containers/{ref}/attach: streams a container's past and live output, and forwards its input.

import type { TerminalSize } from "../../../../agent/index.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { DetachKeys } from "../../../docker/json/detach-keys.ts";
import { type Output, hijackedStreams } from "../server/response.ts";
import type { Query } from "../server/query.ts";
import type { Route } from "../route.ts";
import { AttachSession } from "./attach-session.ts";
import { logOutput } from "./logs.ts";

const TERMINAL_CELLS_MAX = 65_535;

export const attach: Route = async (request, { clock, components, gate }) => {
  const { query, ref, signal } = request;
  const container = components.engine.find(ref);
  const { config, name, state } = container.view();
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
  if (wanted.stdin) await gate.audit.exec(request.caller, `container ${name}`, undefined);
  const live = query.boolean("stream")
    ? new AttachSession(await container.attach(wanted, signal), wanted, signal)
    : undefined;
  const hasBacklog = query.boolean("logs") && logDriver !== "none" && state.startedAtMs > 0;
  const backlog = { ...streams, follow: false, tail: undefined, sinceMs: 0, untilMs: clock.now() + 1 };
  async function* output(input: AsyncIterable<Uint8Array>): AsyncGenerator<Output> {
    if (hasBacklog) yield* logOutput(container.logs(backlog, signal), () => "");
    if (live !== undefined) yield* live.talk(input);
  }
  return hijackedStreams(request, output, tty);
};

export function terminalSize(query: Query): TerminalSize {
  const read = (key: "h" | "w"): number => {
    const text = query.string(key);
    if (/^\d+$/.test(text) && Number(text) < 2 ** 32) return Math.min(Number(text), TERMINAL_CELLS_MAX);
    const reason = /^-?\d+$/.test(text) ? "value out of range" : "invalid syntax";
    throw invalid(`invalid resize ${key === "h" ? "height" : "width"} ${JSON.stringify(text.slice(0, 80))}: ${reason}`);
  };
  return { rows: read("h"), columns: read("w") };
}
