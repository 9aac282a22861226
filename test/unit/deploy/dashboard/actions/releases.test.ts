// The releases and variables of a stack's page, and its rollback and promotion, on a fake cluster.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { DaemonClient } from "../../../../../deploy/client/client.ts";
import type { Action, ActionItem } from "../../../../../deploy/dashboard/api/actions.ts";
import { serveAction } from "../../../../../deploy/dashboard/server/actions/serve.ts";
import type { StreamContext, ViewContext } from "../../../../../deploy/dashboard/server/handlers.ts";
import { RELEASE_VIEWS } from "../../../../../deploy/dashboard/server/views/releases.ts";
import { VARIABLE_STREAMS, VARIABLE_VIEWS } from "../../../../../deploy/dashboard/server/views/variables.ts";
import { hasEnded } from "../../../../../proto/model/service/stack.ts";
import { BoundProject } from "../../cli/stack/support/bound-project.ts";

const stack = "shop";
const { signal } = new AbortController();
const ROLLBACK = {
  kind: "rollback-stack",
  stack,
  to: 1,
  withSecrets: false,
  withVariables: false,
  message: "",
} as const;

class Page extends BoundProject {
  get #control(): ViewContext["control"] {
    const { cluster } = this;
    return {
      ...cluster.client,
      watchDeployment: (request, options) => {
        cluster.until(() => cluster.fake.view.deployments.all().every(hasEnded));
        return cluster.client.watchDeployment(request, options);
      },
    };
  }

  get view(): ViewContext {
    return { control: this.#control, signal } as ViewContext;
  }

  get stream(): StreamContext {
    const client = {
      control: () => Promise.resolve(this.#control),
      isRemote: () => Promise.resolve(false),
    } as DaemonClient;
    return { client, signal } as StreamContext;
  }

  serve(action: Action, token = ""): Promise<readonly ActionItem[]> {
    return Array.fromAsync(serveAction(this.stream, { action: JSON.stringify(action), token }));
  }

  /** Returns the command, and everything that the page received. */
  async perform(action: Action): Promise<{ readonly command: string; readonly received: string }> {
    const [shown, planned] = await this.serve(action);
    assert.ok(shown?.type === "command" && planned?.type === "plan", JSON.stringify([shown, planned]));
    const items = await this.serve(action, planned.plan.token);
    assert.deepEqual(items.at(-1), { type: "result", result: { kind: "done" } });
    return { command: shown.command, received: JSON.stringify([planned, items]) };
  }

  async releases(): Promise<readonly string[]> {
    const rows = await RELEASE_VIEWS.releases.load(this.view, { stack });
    return rows.map((row) => [row.number, row.status.label, row.change, row.message, row.canRestore].join());
  }

  get web(): { readonly env: readonly string[]; readonly image: string } {
    return this.cluster.service("shop_web").spec.task.container;
  }
}

async function open(t: TestContext): Promise<Page> {
  const page = new Page(t, { web: { environment: ["KEY=${KEY:-none}"] } });
  await page.up("-m", "first");
  return page;
}

test("a rollback restores the chosen release, unless the stack has changed since its plan", async (t) => {
  const page = await open(t);
  page.edit({ web: { image: "web:2" } });
  await page.up();
  const stale = (await page.serve(ROLLBACK)).at(-1);
  assert.equal(stale?.type, "plan");
  page.edit({ web: { image: "web:3" } });
  await page.up();
  assert.equal((await page.serve(ROLLBACK, stale.plan.token)).at(-1)?.type, "plan");
  assert.equal(page.web.image, "web:3");
  const { command, received } = await page.perform({ ...ROLLBACK, message: "too slow" });
  assert.equal(command, "tsswarm rollback --to=1 --message='too slow' shop");
  assert.match(received, /data is not rolled back/);
  assert.equal(page.web.image, "web:1");
  const rows = await page.releases();
  assert.deepEqual([rows[0], rows[3]], ["4,Running,rollback to 1,too slow,false", "1,Complete,up,first,true"]);
  assert.match(JSON.stringify(await page.serve({ ...ROLLBACK, to: 0 })), /invalid action/);
});

test("a promotion deploys the other stack's image with the stack's own settings", async (t) => {
  const page = await open(t);
  page.edit({ web: { image: "web:2" } });
  page.digest = `sha256:${"2".repeat(64)}`;
  assert.equal((await page.run(["up", "-f", `${page.dir}/compose.yml`, "-p", "staging", "-m", "tested"])).code, 0);
  const { command } = await page.perform({ kind: "promote-stack", stack, from: "staging", message: "" });
  assert.equal(command, "tsswarm up --project-name=shop --from=staging");
  assert.deepEqual([page.web.image.split("@")[0], page.web.env], ["web:2", ["KEY=none"]]);
  assert.equal((await page.releases())[0], "2,Running,promote staging release 1,tested,false");
});

test("a variable is set and deleted, and its value is sent only on request", async (t) => {
  const page = await open(t);
  const names = (): unknown => VARIABLE_VIEWS.stackVariables.load(page.view, { stack });
  const value = (): Promise<unknown> =>
    Array.fromAsync(VARIABLE_STREAMS.variableValue(page.stream, { stack, name: "KEY" }));
  assert.equal(await names(), null);
  const { command, received } = await page.perform({ kind: "stack-variable", stack, name: "KEY", value: "hunter2" });
  assert.equal(command, "tsswarm env set --project-name=shop KEY < value.txt");
  assert.doesNotMatch(received, /hunter2/);
  assert.deepEqual([page.web.env, await names(), await value()], [["KEY=hunter2"], ["KEY"], ["hunter2"]]);
  await page.perform({ kind: "stack-variable", stack, name: "KEY", value: null });
  assert.deepEqual([page.web.env, await names()], [["KEY=none"], []]);
  await assert.rejects(value(), /stack shop has no variable KEY/);
});
