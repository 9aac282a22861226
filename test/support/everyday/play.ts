// Plays a sequence on a cluster. Whatever a task wrote must be visible to its successor, a command that succeeds must
// have happened, and one that fails must have changed nothing.

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { Commands, type Settings } from "./commands.ts";
import { Ledger } from "./ledger.ts";
import { MOUNTS } from "./mounts.ts";
import type { Sequence, Step } from "./sequences.ts";
import type { Access, Testbed } from "./testbed.ts";

interface Action {
  readonly words: readonly string[];
  /** What the user has asked for if it succeeds. */
  readonly settings?: Settings;
  readonly node?: string;
}

/** Returns what occurred, such as "scale failed" or "host path inherited". A failure prints all commands. */
export async function play(sequence: Sequence, bed: Testbed): Promise<readonly string[]> {
  const player = new Player(sequence, bed);
  try {
    for (const step of sequence.steps) await player.take(step);
    await player.finish();
  } catch (cause) {
    throw new Error(`${String(cause)}\n${player.transcript.join("\n")}`, { cause });
  }
  return player.occurred;
}

class Player {
  readonly occurred: string[] = [];
  readonly transcript: string[] = [];
  readonly #sequence: Sequence;
  readonly #bed: Testbed;
  readonly #commands: Commands;
  readonly #ledger: Ledger;
  /** The start of each task that has not stopped. */
  readonly #running = new Map<string, Access>();
  readonly #drained = new Set<string>();
  /** Services that are tied to a node, and would keep a drain from finishing. */
  readonly #crowds: string[] = [];
  #settings: Settings = { replicas: 1, release: "first", isDeclared: false, hasSize: false };
  #spec: NormalizedServiceSpec | undefined;
  /** Whether a command has seen the current spec run. */
  #isWorking = false;
  /** Whether the previous spec declares how the mounts are shared. */
  #wasDeclared = false;
  #lastNode: string | undefined;

  constructor(sequence: Sequence, bed: Testbed) {
    this.#sequence = sequence;
    this.#bed = bed;
    this.#commands = new Commands(sequence, bed);
    this.#ledger = new Ledger(sequence);
    this.#commands.writeProjectFiles();
  }

  /** Without the service, every step that needs it deploys it. */
  async take(given: Step): Promise<void> {
    const isAboutNodes = /^(drain|activate|crowd)/.test(given.command);
    const step: Step = this.#spec === undefined && !isAboutNodes ? { ...given, command: "deploy" } : given;
    if (step.command === "copy the command") return this.#copy();
    if (step.command === "boot without the disk") return this.#boot();
    const action = this.#actionFor(step);
    if (action === undefined) return;
    if (action.node !== undefined && this.#crowds.length > 0)
      await this.#bed.tsswarm(["service", "rm", ...this.#crowds.splice(0)]);
    const before = this.#spec;
    const wasWorking = this.#isWorking;
    const { isDeclared } = this.#settings;
    const { code, output } = await this.#bed.tsswarm(action.words);
    this.transcript.push(`$ tsswarm ${action.words.join(" ")}  # ${JSON.stringify(action.settings ?? {})}`);
    if (code !== 0) this.transcript.push(`  exit ${code}: ${output.trim().split("\n").slice(-3).join(" ")}`);
    const accesses = await this.#bed.settle();
    this.#spec = await this.#bed.specOf(this.#commands.service);
    const isChanged = !isDeepStrictEqual(before, this.#spec);
    if (code === 0 || isChanged)
      this.#isWorking = code === 0 && (isChanged ? step.isDetached !== true && replicasIn(this.#spec) > 0 : wasWorking);
    if (code === 0 || isChanged) this.#settings = action.settings ?? this.#settings;
    if (isChanged) {
      // Without data, nothing keeps a declaration that is rolled back.
      if (step.command === "roll back" && this.#ledger.isEmpty())
        this.#settings = { ...this.#settings, isDeclared: this.#wasDeclared };
      this.#wasDeclared = isDeclared;
    }
    if (action.node !== undefined) {
      const inspected = await this.#bed.tsswarm(["node", "inspect", "--format={{.Spec.Availability}}", action.node]);
      const isDrained = code === 0 || this.#drained.has(action.node);
      assert.equal(inspected.output.trim(), isDrained ? "drain" : "active");
      if (isDrained) this.#drained.add(action.node);
    }
    this.#note(step, { before, node: action.node });
    // A deploy may have been rolled back.
    const most = Math.max(
      replicasIn(this.#spec),
      code === 0 && !step.isDetached ? 0 : (action.settings?.replicas ?? 0),
    );
    // An earlier detached deploy may crash now, and be rolled back to fewer replicas.
    const isTakenBack = action.settings === undefined && accesses.some(({ phase }) => phase === "crash");
    const isOfEarlier = ({ phase, slot }: Access): boolean => phase === "stop" || (isTakenBack && slot > most);
    for (const access of accesses) this.#check(access, isOfEarlier(access) ? Math.max(most, replicasIn(before)) : most);
    this.occurred.push(`${step.command} ${code === 0 ? "succeeded" : "failed"}`);
    if (code === 0) this.#checkHappened(step, action, accesses);
    else if (!accesses.some(({ phase }) => phase === "crash")) assert.deepEqual(this.#spec, before);
    // A deploy returns to the last version that worked.
    else if (action.words[0] !== "service" && before !== undefined && (replicasIn(before) === 0 || wasWorking))
      assert.ok(!isChanged, "the rollback did not restore the service");
    // After --detach, tasks may wait for a drained node or for the choice of a copy.
    const isSingleCopy = this.#settings.isDeclared && this.#sequence.sharing === "single-copy";
    const isSingleReplica = replicasIn(this.#spec) === 1 || action.settings?.replicas === 1;
    const needsChoice = (isSingleReplica || isSingleCopy) && this.#ledger.hasSeveralCopies();
    if (this.#drained.size > 0 || needsChoice) return;
    assert.ok(
      code === 0 || accesses.length === 0 || accesses.some(({ phase }) => phase === "crash"),
      "the command failed, but replaced a task",
    );
    assert.equal(this.#running.size, replicasIn(this.#spec), "not all replicas run");
  }

  /** Stopping the tasks makes each of them read its files once more. */
  async finish(): Promise<void> {
    while (this.#drained.size > 0) await this.take({ command: "activate" });
    if (this.#spec !== undefined) await this.take({ command: "down" });
  }

  /** A second service with the same command line must not get the data of a single writer. */
  async #copy(): Promise<void> {
    const { mounts, tool } = this.#sequence;
    const isNamed = mounts.some((name) => MOUNTS[name].scope !== "anonymous");
    if (tool === "up" || !isNamed || this.#settings.isDeclared || replicasIn(this.#spec) !== 1) return;
    const words = this.#commands.create({ ...this.#settings, replicas: 1 }, "copy").toSpliced(2, 0, "--detach");
    this.transcript.push(`$ tsswarm ${words.join(" ")}`);
    assert.notEqual((await this.#bed.tsswarm(words)).code, 0, "a second service writes to the same data");
    this.occurred.push("copy the command failed");
  }

  async #boot(): Promise<void> {
    const isOnDisk = this.#sequence.mounts.some((name) => name === "host path" || name === "local device");
    const { size } = this.#running;
    // A task that a drain holds would not return to its node.
    if (!isOnDisk || size === 0 || this.#drained.size > 0 || this.#bed.bootWithoutDisks === undefined) return;
    this.transcript.push("# the nodes boot without their disks");
    for (const access of await this.#bed.bootWithoutDisks()) this.#check(access, replicasIn(this.#spec));
    assert.equal(this.#running.size, size, "not all replicas have returned");
    this.occurred.push("boot without the disk succeeded");
  }

  #actionFor({ bypassesFile = false, command, isDetached = false, replicas = 1 }: Step): Action | undefined {
    const commands = this.#commands;
    const { service } = commands;
    const { mounts, tool } = this.#sequence;
    const node = [...this.#running.values()][0]?.node ?? this.#lastNode ?? this.#bed.nodes[0] ?? "";
    const detached = (words: readonly string[]): readonly string[] => {
      // A deploy that timed out during a later command would seem to be that command's change.
      const flags = words[0] === "service" ? ["--detach"] : ["--detach", "--timeout=12h"];
      return isDetached ? words.toSpliced(words[0] === "up" ? 1 : 2, 0, ...flags) : words;
    };
    const change = (changes: Partial<Settings>, byCli?: (settings: Settings) => readonly string[]): Action => {
      const settings = { ...this.#settings, ...changes };
      const usesFile = byCli === undefined || (tool !== "service" && !bypassesFile);
      return { settings, words: detached(usesFile ? commands.deploy(settings) : byCli(settings)) };
    };
    switch (command) {
      case "deploy":
        if (tool !== "service") return change(this.#spec === undefined ? { replicas } : {});
        return this.#spec === undefined ? change({ replicas }, (settings) => commands.create(settings)) : undefined;
      case "scale":
        return change({ replicas }, () => ["service", "scale", `${service}=${replicas}`]);
      case "update":
      case "bad update": {
        const release = `${command === "update" ? "good" : "bad"}${this.transcript.length}`;
        return change({ release }, () => ["service", "update", `--env-add=RELEASE=${release}`, service]);
      }
      case "declare":
        return change({ isDeclared: true }, () => commands.declare());
      case "add a size":
        if (!mounts.includes("named volume")) return undefined;
        return change({ hasSize: true }, tool === "service" ? (settings) => commands.addSize(settings) : undefined);
      case "roll back":
        return { words: detached(["service", "rollback", service]) };
      case "drain":
        return { node, words: ["node", "drain", ...(isDetached ? [] : ["--wait"]), node] };
      case "drain with volumes":
        return { node, words: ["node", "drain", "--wait", "--move-volumes", node] };
      case "activate":
        return this.#drained.size === 0
          ? undefined
          : { words: ["node", "update", "--availability=active", [...this.#drained][0] ?? ""] };
      case "crowd": {
        // The scheduler would now put a task without a home on another node.
        const name = `crowd${this.transcript.length}`;
        this.#crowds.push(name);
        const flags = [`--name=${name}`, "--replicas=2", `--constraint=node.hostname==${node}`];
        return { words: ["service", "create", "--detach", ...flags, "tsswarm/demo:1"] };
      }
      case "run":
        return { words: commands.run([]) };
      case "run with volumes":
        return { words: commands.run(["--with-volumes"]) };
      case "copy the command":
      case "boot without the disk":
        return undefined;
      case "down":
        return { words: commands.remove() };
    }
  }

  #note(
    { command }: Step,
    { before, node }: { before: NormalizedServiceSpec | undefined; node?: string | undefined },
  ): void {
    if (command === "activate") this.#drained.delete([...this.#drained][0] ?? "");
    if (node !== undefined && command === "drain with volumes") this.#ledger.moveFrom(node);
    if (before === undefined && this.#spec !== undefined) this.#ledger.createService();
  }

  #check(access: Access, replicas: number): void {
    const { file, found, node, phase, slot, taskId, wrote } = access;
    this.transcript.push(
      `  ${phase} of ${taskId} (slot ${slot}, ${node}): ${file} has ${found.length} rows, + ${wrote}`,
    );
    const { isDeclared } = this.#settings;
    const isAlone = replicas <= 1;
    const situation = { isAlone, isDeclared };
    const inherited = this.#ledger.check(access, situation);
    if (inherited !== undefined) this.occurred.push(`${inherited} inherited`);
    assert.ok(wrote !== undefined || phase === "run", `task ${taskId} cannot write to ${file}`);
    if (phase === "start") this.#running.set(taskId, access);
    else this.#running.delete(taskId);
    this.#lastNode = node;
  }

  #checkHappened({ command, isDetached = false }: Step, { node, settings }: Action, accesses: readonly Access[]): void {
    if (command === "down") assert.equal(this.#spec, undefined);
    if (command.startsWith("run")) assert.ok(accesses.length > 0, "the command did not run");
    if (command === "scale") assert.equal(replicasIn(this.#spec), settings?.replicas);
    if (isDetached) return;
    if (settings !== undefined) assert.equal(this.#running.size, replicasIn(this.#spec), "not all replicas run");
    assert.ok(
      [...this.#running.values()].every((task) => task.node !== node),
      "a task is still on the drained node",
    );
  }
}

function replicasIn(spec: NormalizedServiceSpec | undefined): number {
  return spec?.mode.$case === "replicated" ? spec.mode.value.replicas : 0;
}
