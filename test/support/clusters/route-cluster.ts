// A fake cluster that is driven with command lines, for tests of routes.

import assert from "node:assert/strict";
import { UserAuthority } from "../../../manager/mechanisms/ca/user-authority.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { VersionResponse } from "../../../proto/gen/local.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { printRoute } from "../../../proto/model/routes/text.ts";
import { Cluster } from "../../../proto/gen/objects.ts";
import { normalizeCluster } from "../../../proto/model/objects.ts";
import { type CommandOutcome, runCommand } from "../cli/run-command.ts";
import { StackCluster } from "./stack-cluster.ts";
import { LEVEL } from "../../../proto/model/levels.ts";

export class RouteCluster extends StackCluster {
  constructor() {
    super();
    this.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel: LEVEL }))));
  }

  /** Runs a command line whose arguments have no spaces. */
  run(line: string): Promise<CommandOutcome> {
    const local = { version: () => Promise.resolve(VersionResponse.create({ version: VERSION })) };
    const words = line.replace(/^service (create|update)/, "$& -d --no-resolve-image").split(" ");
    return runCommand(words, { local, control: this.client });
  }

  /** Returns the warnings. */
  async accepts(line: string): Promise<string> {
    const { code, err } = await this.run(line);
    assert.equal(code, 0, `${line}: ${err}`);
    return err;
  }

  async rejects(line: string, reason: RegExp): Promise<void> {
    const { code, err } = await this.run(line);
    assert.notEqual(code, 0, line);
    assert.match(err, reason, line);
  }

  routes(name: string): readonly string[] {
    return routesOf(this.service(name).spec).map(printRoute);
  }
}

/** A chain and its key, in one PEM text. */
export async function certificateFor(...hosts: readonly string[]): Promise<string> {
  const authority = new UserAuthority({ clock: systemClock, random: systemRandom });
  const { certPem, keyPem } = await authority.issueServer(await authority.createRoot(), hosts);
  return `${certPem}\n${keyPem}`;
}
