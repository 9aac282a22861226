// A project whose two services share a writable directory. Each release edits, adds and deletes files in it, and each
// task records which files it finds when it starts and when it stops.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { Project } from "../../compose/support/project.ts";

/** Enough that applying them takes a while. */
const PAGES = 500;
export const ASSET_BYTES: number = 8 * 1024 * 1024;
const SERVICES = ["web", "worker"];

const CODE = "$(cd /site/code; cat page-* | uniq -c | xargs; echo only-*)";
/** A task takes two seconds to start and to stop, so that a fault can hit either. */
const SCRIPT = `
  record() { echo $RELEASE: ${CODE} >>/journal/seen; }
  record
  [ -z "$BROKEN" ] || exit 1
  trap 'sleep 2; record; exit' TERM
  sleep 2; touch /ready
  sleep 86400 & wait`;

function codeOf(release: number): string {
  return `${PAGES} ${release} only-${release}`;
}

export class Site {
  readonly name: string;
  readonly project: Project;
  readonly #lab: TestLab;
  /** The release in the project's directory. */
  latest = 0;
  /** What the services have appended to each of their files. */
  #writes = 0;

  constructor(lab: TestLab, name: string) {
    this.#lab = lab;
    this.name = name;
    this.project = new Project(lab, name, { "site/uploads/.keep": "" });
  }

  /** In a broken release, `web` starts and then `worker` fails. */
  edit({ isBroken }: { readonly isBroken: boolean }): void {
    const release = (this.latest += 1);
    const web = {
      image: "tsswarm/demo:1",
      command: ["sh", "-c", SCRIPT.replaceAll("$", () => "$$")],
      environment: { RELEASE: release },
      volumes: ["./site:/site", "journal:/journal"],
      healthcheck: { test: "test -e /ready", interval: "1s", start_period: "5m", start_interval: "500ms" },
      deploy: { placement: { constraints: ["node.role==worker"] }, update_config: { monitor: "100ms" } },
    };
    const environment = { RELEASE: release, BROKEN: isBroken ? "1" : "" };
    const worker = { ...web, environment, depends_on: { web: { condition: "service_healthy" } } };
    const pages = Array.from({ length: PAGES }, (_, index) => [`site/code/page-${index}`, `${release}\n`] as const);
    rmSync(`${this.project.dir}/site/code`, { recursive: true, force: true });
    this.project.write({
      "compose.yaml": JSON.stringify({ services: { web, worker }, volumes: { journal: {} } }),
      [`site/code/only-${release}`]: "",
      ...Object.fromEntries(pages),
    });
    writeFileSync(`${this.project.dir}/site/code/asset`, randomBytes(ASSET_BYTES));
  }

  /** Writes files that the project lacks, inside ./site/code and outside. */
  async write(): Promise<void> {
    const number = (this.#writes += 1);
    await this.project.exec("web", `echo ${number} >>/site/uploads/all; echo ${number} >/site/code/cache`);
  }

  /** Also checks that no task has ever seen the files of another release than its own. */
  async assertRuns(release: number, { isReplaced }: { readonly isReplaced: boolean }): Promise<void> {
    const script = `echo $RELEASE: ${CODE}; xargs </site/uploads/all; cat /site/code/cache || echo none`;
    const uploads = Array.from({ length: this.#writes }, (_, index) => index + 1).join(" ");
    const expected = [`${release}: ${codeOf(release)}`, uploads, isReplaced ? "none" : `${this.#writes}`, ""];
    for (const service of SERVICES) {
      await this.#lab.untilRunning(`${this.name}_${service}`, 1);
      assert.deepEqual((await this.project.exec(service, script)).split("\n"), expected, service);
    }
    for (const line of (await this.project.exec("web", "cat /journal/seen; : >/journal/seen")).match(/.+/g) ?? [])
      assert.equal(line, `${Number.parseInt(line)}: ${codeOf(Number.parseInt(line))}`);
  }
}
