// The routes for docker stats and docker top.

import { type EngineContainer, type StatsSample, processTable, sampleStats } from "../../../../agent/index.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import type { ContainerStats } from "../../../docker/json/responses.ts";
import { json, jsonStream } from "../server/response.ts";
import type { Routes } from "../route.ts";
import { statsJson } from "./stats-json.ts";

export const USAGE_ROUTES: Routes = {
  "GET /containers/{ref}/top": async ({ query, ref, signal }, { clock, components }) => {
    const table = await processTable(components.engine.find(ref), { clock, psArgs: query.string("ps_args") }, signal);
    return json({ Processes: table.rows, Titles: table.titles });
  },

  "GET /containers/{ref}/stats": async ({ query, ref, signal }, { clock, components }) => {
    const container = components.engine.find(ref);
    const isOneShot = query.boolean("one-shot");
    if (query.boolean("stream", true)) {
      if (isOneShot) throw invalid("cannot have stream=true and one-shot=true");
      return jsonStream(untilRemoved(container, clock, signal));
    }
    const first = await sampleStats(container, clock);
    if (isOneShot || first === undefined) return json(statsJson(container.view(), { now: first, before: undefined }));
    // CPU usage is computed from two samples.
    await clock.sleep(SAMPLE_INTERVAL_MS, signal);
    return json(statsJson(container.view(), { now: await sampleStats(container, clock), before: first }));
  },
};

const SAMPLE_INTERVAL_MS = 1000;

async function* untilRemoved(
  container: EngineContainer,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<ContainerStats> {
  const state = { isOver: false };
  const end = (): void => {
    state.isOver = true;
  };
  container.wait("removed", signal).then(end, end);
  let before: StatsSample | undefined;
  while (!state.isOver) {
    const now = await sampleStats(container, clock);
    yield statsJson(container.view(), { now, before });
    before = now;
    await clock.sleep(SAMPLE_INTERVAL_MS, signal);
  }
}
