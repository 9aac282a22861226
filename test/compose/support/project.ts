// A project directory that only the client can see. Lab nodes share a disk, so the CLI runs in its own mount namespace,
// where the projects are mounted on a directory that is empty for everything else.

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { parseContext } from "../../../deploy/client/contexts/parse.ts";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import type { Ran, RunOptions } from "../../cluster/support/program.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { type Files, writeFiles } from "./files.ts";

const ENTER = 'mount --bind "$1" "$2" && cd "$3" && shift 3 && exec "$@"';

interface ClientOptions extends RunOptions {
  /** Relative to the project. */
  readonly cwd?: string;
}

export class Project {
  readonly #lab: TestLab;
  readonly #name: string;
  #context: string | undefined;
  /** Where the test finds the files. */
  readonly dir: string;
  /** Where the CLI finds them. Nodes have no such directory. */
  readonly clientDir: string;

  constructor(lab: TestLab, name: string, files: Files, directory = name) {
    this.#lab = lab;
    this.#name = name;
    this.dir = `${lab.scratch}/projects/${directory}`;
    this.clientDir = `${lab.scratch}/home/${directory}`;
    mkdirSync(`${lab.scratch}/home`, { recursive: true });
    this.write(files);
  }

  write(files: Files): void {
    writeFiles(this.dir, files);
  }

  /** Later commands connect over TLS as the stack's deployer, instead of as root on the manager. */
  async useDeployer(...grants: readonly string[]): Promise<void> {
    const flags = ["--role", "deployer", "--stack", this.#name, ...grants.flatMap((grant) => ["--allow", grant])];
    this.#context = await this.#lab.run("user", "create", ...flags, this.#name);
  }

  /** Makes the manager the first endpoint of the deployer's context. */
  async preferManager(node: string): Promise<void> {
    const addr = await this.#lab.run("node", "inspect", "--format", "{{.ManagerStatus.Addr}}", node);
    const context = parseContext(Buffer.from(this.#context ?? ""), "the test");
    const endpoints = [...new Set([`tcp://${addr.trim()}`, ...context.endpoints])];
    this.#context = JSON.stringify({ ...context, endpoints });
  }

  /** Runs the CLI in the project's directory. */
  tsswarm(words: readonly string[], { cwd = ".", ...options }: ClientOptions = {}): Promise<Ran> {
    const { entryNode, scratch } = this.#lab;
    const paths = [`${scratch}/projects`, `${scratch}/home`, `${this.clientDir}/${cwd}`];
    const command = ["unshare", "--mount", "sh", "-c", ENTER, "sh", ...paths, `${BIN_DIR}/tsswarm`, ...words];
    if (this.#context === undefined) return this.#lab.on(entryNode, command, options);
    const env = { ...options.env, TSSWARM_CONTEXT_DATA: this.#context };
    return this.#lab.on("w1", ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", ...command], { ...options, env });
  }

  /** Runs a command that must succeed, and returns its standard error followed by its output. */
  async run(...words: readonly string[]): Promise<string> {
    const { code, stderr, stdout } = await this.tsswarm(words);
    assert.equal(code, 0, `tsswarm ${words.join(" ")} failed: ${stdout}${stderr}`);
    return stderr + stdout;
  }

  /** Runs a shell script that must succeed in the service's first replica, and returns its output. */
  exec(service: string, script: string): Promise<string> {
    return this.#lab.run("exec", `${this.#name}_${service}.1`, "sh", "-c", script);
  }

  /** The node of the service's last task. */
  nodeOf(service: string): Promise<string> {
    return this.#lab.until((view) => {
      const nodeId = view.tasks(`${this.#name}_${service}`).at(-1)?.nodeId;
      return view.nodes().find(({ id }) => id === nodeId)?.description.hostname;
    });
  }

  /** The IDs of the services' tasks that are meant to run. */
  taskIds(...services: readonly string[]): Promise<readonly string[]> {
    return this.#lab.until((view) =>
      services.flatMap((service) => view.wanted(`${this.#name}_${service}`).map(({ id }) => id)),
    );
  }
}
