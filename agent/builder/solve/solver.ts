// Builds the stages of a plan concurrently, using the cache where possible. A step that reads from other stages has two
// keys. The quick key hashes those stages' states. The content key hashes the files that the step reads, so it still
// matches after the stages were rebuilt with the same result.

import { type Platform, platformText } from "../../image/platform.ts";
import type { Layers } from "../../image/store/build-store.ts";
import { keyOf, recordKey, stateAfter } from "../cache/keys.ts";
import type { SourceText } from "../dockerfile/types.ts";
import type { Job } from "../job.ts";
import { stagePlatform } from "../plan/platforms.ts";
import type { Action, Plan, PlannedStage, PlannedStep, Source } from "../plan/types.ts";
import type { StepReporter, StepEnd } from "../progress.ts";
import { runCacheInputs } from "../run/run.ts";
import type { ReportStatus, Tree } from "../types.ts";
import { type Prepared, isLinked, storeLayer, prepare } from "./actions.ts";
import type { Definition } from "./contexts.ts";
import type { Results, StepResult } from "./results.ts";
import { titlesOf } from "./titles.ts";

export interface State {
  readonly id: string;
  readonly layers: Layers;
  /** The steps on top of the base image. */
  readonly history: readonly { readonly createdBy: string; readonly result: StepResult | undefined }[];
}

type ActionStep = PlannedStep & { readonly action: Action };

/** The state that a step starts from, and the platform of its programs. */
interface Position {
  readonly id: string;
  readonly platform: Platform;
}

interface SolverOptions {
  readonly definition: Definition;
  readonly plan: Plan;
  readonly results: Results;
  /** Loads a context once for all platforms. */
  readonly context: (name: string) => Promise<Tree>;
  readonly isMultiPlatform: boolean;
}

export class Solver {
  readonly #job: Job;
  readonly #options: SolverOptions;
  readonly #titles: ReturnType<typeof titlesOf>;
  readonly #prepared = new Map<PlannedStep, Promise<Prepared>>();
  readonly #built: (stage: PlannedStage) => Promise<State>;
  readonly #predicted: (stage: PlannedStage) => Promise<string | undefined>;
  /** Returns the ID of a stage's final state. Builds the stage unless the caches can predict the ID. */
  readonly #stateId: (stage: PlannedStage) => Promise<string>;

  constructor(job: Job, options: SolverOptions) {
    this.#job = job;
    this.#options = options;
    const prefix = options.isMultiPlatform ? `${platformText(options.plan.platform)} ` : "";
    this.#titles = titlesOf(options.definition.dockerfile.args, options.plan, prefix);
    this.#built = job.once((stage) => this.#build(stage));
    this.#predicted = job.once((stage) => this.#predict(stage));
    const needsAll = job.request.cacheTo?.some((to) => to.kind === "registry" && to.isAll) === true;
    const skips = options.results.hasImports && !needsAll;
    this.#stateId = job.once(
      async (stage) => (skips ? await this.#predicted(stage) : undefined) ?? (await this.#built(stage)).id,
    );
  }

  async solve(): Promise<State> {
    const { definition, plan } = this.#options;
    for (const arg of definition.dockerfile.args) await this.#show(arg, () => ({ id: "", isCached: false }));
    return this.#built(plan.target);
  }

  async #build(stage: PlannedStage): Promise<State> {
    for (const step of stage.steps) for (const { from } of step.inputs) void this.#ready(from);
    const start = stage.parent === undefined ? firstState(stage) : await this.#built(stage.parent);
    if (stage.name !== "")
      await this.#show(stage.from, () => ({
        id: stage.parent === undefined ? (stage.image?.id.slice(-64) ?? "") : start.id,
        isCached: false,
      }));
    const history = [...start.history];
    let state = { id: start.id, layers: start.layers, isCached: !stage.ignoresCache };
    for (const step of stage.steps) {
      const before = state;
      await Promise.all(step.inputs.map(({ from }) => this.#ready(from)));
      state = await this.#show(step, async (shown) => {
        const result = hasAction(step) ? await this.#take(step, { ...before, stage }, shown) : undefined;
        history.push({ createdBy: step.createdBy, result });
        if (result === undefined) return before;
        const { isCached, layer, outcome } = result;
        return { id: stateAfter(before.id, outcome), layers: before.layers.concat(layer ?? []), isCached };
      });
    }
    return { ...state, history };
  }

  async #take(
    step: ActionStep,
    { id: stateId, layers, stage }: Omit<State, "history"> & { readonly stage: PlannedStage },
    shown: StepReporter,
  ): Promise<StepResult> {
    const { cache, clock, pins, signal, slots } = this.#job;
    const { plan, results } = this.#options;
    const { ignoresCache } = stage;
    const before = { id: stateId, platform: stagePlatform(stage) };
    const stages = stagesOf(step);
    if (stages.length > 0 && !ignoresCache) {
      const quick = await results.find(
        this.#key(before, step, await Promise.all(stages.map(this.#stateId))),
        layers,
        shown,
      );
      if (quick !== undefined) return results.keep(quick, step.text);
    }
    const { keys, make } = await this.#prepare(step, shown.report);
    const id = this.#key(before, step, keys);
    const states = await Promise.all(stages.map(this.#built));
    const quickKey =
      stages.length === 0
        ? id
        : this.#key(
            before,
            step,
            states.map((state) => state.id),
          );
    const run = async (): Promise<StepResult> => {
      const tar = await make({ layers: pins.dirs(layers), epochS: plan.epochS }, { platform: before.platform, shown });
      const layer = tar === undefined ? undefined : await storeLayer(this.#job, layers, tar);
      return {
        layer,
        isCached: false,
        outcome: { id, quickKey, diffId: layer?.diffId ?? "", createdAtMs: clock.now() },
      };
    };
    const findOrRun = async (): Promise<StepResult> => {
      const result =
        (ignoresCache ? undefined : await results.find(id, layers, shown)) ?? (await slots.run(run, signal));
      return results.keep({ ...result, outcome: { ...result.outcome, quickKey } }, step.text);
    };
    // Concurrent builds that share a step run it only once.
    return ignoresCache ? findOrRun() : cache.inTurn(id, findOrRun, signal);
  }

  /**
   * Predicts the ID of a stage's final state if every step is cached. An imported cache does not need the layers for
   * this.
   */
  async #predict(stage: PlannedStage): Promise<string | undefined> {
    const { definition, results } = this.#options;
    let id = stage.parent === undefined ? firstState(stage).id : await this.#predicted(stage.parent);
    for (const step of stage.steps.filter(hasAction)) {
      if (id === undefined || stage.ignoresCache) return undefined;
      const stages = stagesOf(step);
      const keys =
        stages.length > 0
          ? await Promise.all(stages.map(this.#predicted))
          : (await definition.blame(step, () => this.#prepare(step, () => undefined))).keys;
      const outcome = results.peek(this.#key({ id, platform: stagePlatform(stage) }, step, keys));
      id = outcome === undefined ? undefined : stateAfter(id, outcome);
    }
    return id;
  }

  #key(before: Position, { action, inputs }: ActionStep, keys: readonly (string | undefined)[]): string {
    const { request } = this.#job;
    return recordKey(
      request,
      isLinked(action) ? "" : before.id,
      action,
      action.kind === "run" ? runCacheInputs(action, request) : [],
      inputs.map(({ paths }) => paths),
      keys,
      this.#options.plan.epochS,
      before.platform.architecture,
    );
  }

  #prepare(step: ActionStep, report: ReportStatus): Promise<Prepared> {
    const { signal, slots } = this.#job;
    const begin = async (): Promise<Prepared> => {
      const inputs = await Promise.all(
        step.inputs.map(async ({ from, paths }) => ({ from: await this.#tree(from), paths })),
      );
      return slots.run(() => prepare(this.#job, { action: step.action, inputs }, report), signal);
    };
    const prepared = this.#prepared.get(step) ?? begin();
    this.#prepared.set(step, prepared);
    return prepared;
  }

  async #tree(source: Source): Promise<Tree> {
    if (typeof source === "string") return this.#options.context(source);
    return { kind: "layers", layers: this.#job.pins.dirs((await this.#built(source)).layers) };
  }

  #ready(source: Source): Promise<unknown> {
    return typeof source === "string" ? this.#options.context(source) : this.#stateId(source);
  }

  #show<T extends StepEnd>(written: SourceText, action: (shown: StepReporter) => Promise<T> | T): Promise<T> {
    const title = this.#titles.get(written) ?? { name: "" };
    return this.#options.definition.blame(written, () => this.#job.progress.step(title, action));
  }
}

function hasAction(step: PlannedStep): step is ActionStep {
  return step.action !== undefined;
}

function firstState({ image }: PlannedStage): State {
  const layers = image?.layers ?? [];
  return { id: keyOf(layers.at(-1)?.chainId), layers, history: [] };
}

/** Returns no stages if the step also reads from a context, because it then has no quick key. */
function stagesOf({ inputs }: PlannedStep): readonly PlannedStage[] {
  const sources = inputs.map(({ from }) => from);
  return sources.every((from) => typeof from !== "string") ? sources : [];
}
