// Plans the stages that a Dockerfile's target needs. A stage may only reference earlier stages, which rules out cycles.
// Base images are resolved concurrently during planning, because their variables and ONBUILD triggers affect the plan.

import { invalid } from "../../../proto/base/errors.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { DEFAULT_PATH } from "../../container/spec/process.ts";
import { strings } from "../../image/image-config.ts";
import type { Platform, TargetPlatform } from "../../image/platform.ts";
import { parseInstruction } from "../dockerfile/parse.ts";
import type { Dockerfile, Instruction, Stage, SourceText } from "../dockerfile/types.ts";
import type { Blame } from "../error.ts";
import type { BuildRequest } from "../types.ts";
import type { WorkGroup } from "../work.ts";
import { type Arguments, EPOCH_ARG, declareArgs, epochOf, platformArgs } from "./args.ts";
import { settingsOf } from "./configure.ts";
import { readPlatform, resultPlatform } from "./platforms.ts";
import { costOf, planStep } from "./steps.ts";
import type { BaseImage, Plan, PlannedStage, PlannedStep, Settings, Source } from "./types.ts";
import { Budget, createExpander } from "./expander.ts";

/** The budget that planning may spend before it yields to the daemon's other work. */
const CHARACTERS_AT_ONCE = 500_000;

export interface PlannerOptions {
  readonly dockerfile: Dockerfile;
  readonly request: Pick<BuildRequest, "args" | "namedContexts" | "noCache" | "target">;
  readonly targetPlatform: TargetPlatform;
  readonly hostPlatform: Platform;
  /** Called once for each use of an image. */
  readonly image: (ref: string, platform: TargetPlatform) => Promise<BaseImage>;
  /** The context's date, for SOURCE_DATE_EPOCH=context. */
  readonly contextDateS: () => Promise<number | undefined>;
  readonly blame: Blame;
  readonly work: WorkGroup;
  readonly clock: Clock;
}

export class Planner {
  readonly #options: PlannerOptions;
  readonly #globals = new Map<string, string>();
  readonly #given: Map<string, string>;
  readonly #args: Arguments;
  readonly #planned = new Map<Stage, PlannedStage>();
  readonly #stage: (stage: Stage) => Promise<PlannedStage>;
  #processedAtRest = 0;
  #resting: Promise<void> | undefined;

  constructor(options: PlannerOptions) {
    const { blame, dockerfile, request, work } = options;
    this.#options = options;
    this.#given = new Map(request.args);
    this.#args = {
      given: this.#given,
      globals: this.#globals,
      escape: dockerfile.escape,
      budget: new Budget(),
    };
    this.#stage = work.once((stage) => blame(stage, () => this.#planStage(stage)));
  }

  async plan(): Promise<Plan> {
    const { blame, dockerfile, hostPlatform, request, targetPlatform } = this.#options;
    const { target: wanted = "" } = request;
    const last = dockerfile.stages.findLast(({ name }) => wanted === "" || name === wanted.toLowerCase());
    if (last === undefined) throw invalid(`target stage "${wanted}" could not be found`);
    const known = [
      ...platformArgs("BUILD", hostPlatform),
      ...platformArgs("TARGET", targetPlatform),
      ["TARGETSTAGE", last.name || "default"] as const,
    ];
    for (const [name, value] of known) this.#globals.set(name, this.#args.given.get(name) ?? value);
    for (const arg of dockerfile.args) await blame(arg, () => declareArgs(this.#globals, arg, this.#args));
    const epochS = await this.#epoch();
    const target = await this.#stage(last);
    const platform = await blame(last, () => resultPlatform(target, targetPlatform));
    return { target, platform, epochS, stages: dockerfile.stages.flatMap((stage) => this.#planned.get(stage) ?? []) };
  }

  /** Replaces the value "context" with a number, which is what the stages' ARGs see. */
  async #epoch(): Promise<number | undefined> {
    if ((this.#given.get(EPOCH_ARG) ?? this.#globals.get(EPOCH_ARG)) === "context") {
      const dateS = await this.#options.contextDateS();
      for (const values of [this.#given, this.#globals]) {
        if (dateS === undefined) values.delete(EPOCH_ARG);
        else if (values.has(EPOCH_ARG)) values.set(EPOCH_ARG, String(dateS));
      }
    }
    return epochOf(this.#args);
  }

  async #planStage(stage: Stage): Promise<PlannedStage> {
    const { dockerfile, request } = this.#options;
    const { noCache = false } = request;
    const isReplaced = this.#contextName(stage.name) !== undefined;
    const base = await (isReplaced ? this.#outside(stage.name, stage) : this.#base(stage));
    const start = typeof base === "string" ? await this.#ofContext(base, stage) : base;
    const parent = start.from === stage ? undefined : start;
    const { OnBuild, ...config } = start.settings.config;
    this.#args.budget.spend(JSON.stringify(OnBuild ?? []).length);
    const triggers = strings(OnBuild ?? [], '"config.OnBuild"').map((text) => ({
      ...parseInstruction(text),
      lines: stage.lines,
    }));
    const instructions = isReplaced ? [] : [...triggers, ...stage.instructions];
    const { settings, steps } = await this.#steps(
      stage,
      { ...start.settings, config, hasCommand: false },
      instructions,
    );
    this.#args.budget.spend(costOf(settings));
    const planned: PlannedStage = {
      from: stage,
      parent,
      image: start.image,
      requested: start.requested,
      settings,
      name: stage.name || `stage-${dockerfile.stages.indexOf(stage)}`,
      steps: parent === undefined ? [...start.steps, ...steps] : steps,
      ignoresCache: typeof noCache === "boolean" ? noCache : noCache.some((name) => name.toLowerCase() === stage.name),
    };
    this.#planned.set(stage, planned);
    return planned;
  }

  async #steps(
    stage: Stage,
    first: Settings,
    instructions: readonly Instruction[],
  ): Promise<Pick<PlannedStage, "settings" | "steps">> {
    const { blame } = this.#options;
    const steps: PlannedStep<string>[] = [];
    let settings = first;
    for (const instruction of instructions) {
      while (this.#args.budget.processed > this.#processedAtRest + CHARACTERS_AT_ONCE)
        await (this.#resting ??= this.#rest());
      const before = settings;
      const planned = await blame(instruction, () => planStep(before, instruction, this.#args));
      steps.push(planned.step);
      settings = planned.settings;
    }
    const withSources = async (step: PlannedStep<string>): Promise<PlannedStep> => {
      const inputs = step.inputs.map(async ({ from, paths }) => ({
        paths,
        from: await this.#source(from, stage, step),
      }));
      return { ...step, inputs: await Promise.all(inputs) };
    };
    return { settings, steps: await Promise.all(steps.map((step) => blame(step, () => withSources(step)))) };
  }

  async #rest(): Promise<void> {
    await this.#options.clock.sleep(1, this.#options.work.signal);
    this.#processedAtRest = this.#args.budget.processed;
    this.#resting = undefined;
  }

  #base(stage: Stage): Promise<Source> {
    const { dockerfile, hostPlatform, targetPlatform } = this.#options;
    const words = createExpander({ escape: dockerfile.escape, variables: this.#globals }, this.#args.budget);
    const name = words.one(stage.base);
    if (name === "") throw invalid(`base name (${stage.base}) should not be blank`);
    const written = words.one(stage.platform);
    const platform = written === "" ? targetPlatform : readPlatform(written, hostPlatform);
    const earlier = this.#before(stage, name);
    return earlier === undefined ? this.#outside(name, stage, platform) : this.#stage(earlier);
  }

  /** Resolves the value of --from. */
  async #source(name: string, stage: Stage, step: SourceText): Promise<Source> {
    const { stages } = this.#options.dockerfile;
    if (name === "") return name;
    if (name.includes("$"))
      throw invalid(
        `variable expansion is not supported for --from; write "FROM ${name} AS source" above, and use --from=source`,
      );
    const isNumber = /^-?\d+$/.test(name);
    const named = isNumber
      ? stages[Number(name)]
      : (this.#before(stage, name) ?? stages.find((other) => other.name === name.toLowerCase()));
    if (named === undefined && isNumber) throw invalid(`invalid stage index ${name}`);
    if (named === undefined) return this.#outside(name, step);
    if (named === stage) throw invalid(`circular dependency detected on stage: ${name}`);
    if (named.lines.first > stage.lines.first)
      throw invalid(`cannot copy from stage "${name}", it needs to be defined before the current stage`);
    return this.#stage(named);
  }

  #before(stage: Stage, name: string): Stage | undefined {
    const wanted = name.toLowerCase();
    return this.#options.dockerfile.stages.findLast(
      (other) => other.name === wanted && other.lines.first < stage.lines.first,
    );
  }

  /** Resolves a name that is not a stage: a named context if there is one, otherwise an image. */
  async #outside(name: string, from: SourceText, platform = this.#options.targetPlatform): Promise<Source> {
    const { blame, image, request, work } = this.#options;
    const known = this.#contextName(name) ?? "";
    const source = request.namedContexts?.get(known) ?? { kind: "image", ref: name };
    if (source.kind !== "image") return known;
    const { ref } = source;
    const found = ref === "scratch" ? undefined : await work.spawn(() => blame(from, () => image(ref, platform)));
    return stageOf(found, from, platform);
  }

  #contextName(name: string): string | undefined {
    const short = (text: string): string => text.toLowerCase().replaceAll(/^docker\.io\/(?:library\/)?|:latest$/g, "");
    return this.#options.request.namedContexts?.keys().find((known) => short(known) === short(name));
  }

  async #ofContext(name: string, from: Stage): Promise<PlannedStage> {
    const empty = stageOf(undefined, from, this.#options.targetPlatform);
    const { steps } = await this.#steps(from, empty.settings, [{ ...parseInstruction("COPY / /"), lines: from.lines }]);
    return { ...empty, steps: steps.map((step) => ({ ...step, inputs: [{ from: name, paths: ["/"] }] })) };
  }
}

function stageOf(image: BaseImage | undefined, from: SourceText, requested: Platform): PlannedStage {
  const config = image?.document.config ?? {};
  strings(config.Shell ?? [], '"config.Shell"');
  const own = config.Env ?? [];
  const Env = own.some((entry) => entry.startsWith("PATH=")) ? own : [...own, `PATH=${DEFAULT_PATH}`];
  return {
    name: "",
    from,
    parent: undefined,
    image,
    requested,
    steps: [],
    settings: settingsOf({ ...config, Env }),
    ignoresCache: false,
  };
}
