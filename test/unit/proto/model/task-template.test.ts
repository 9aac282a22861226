// Tests service templates: available fields, expansion and resource limits.

import assert from "node:assert/strict";
import { test } from "node:test";
import { expandTask } from "../../../../agent/task/templates.ts";
import { type TemplateContext, checkTemplate, renderTemplate } from "../../../../proto/model/task/template.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { makeTask, taskId } from "../../../support/fixtures/tasks.ts";
import { isPerNode, isPerSlot, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import { INVALID_TEMPLATES, TEMPLATES } from "../../../support/fixtures/templates.ts";

const FACTS: TemplateContext = {
  Service: { ID: "s1", Name: "web", Labels: { tier: "front", "com.example.zone": "a" } },
  Node: { ID: "n1", Hostname: "m1", Platform: { OS: "linux", Architecture: "amd64" } },
  Task: { ID: "t1", Name: "web.3.t1", Slot: "3" },
};
const NODE = { hostname: "m1", platform: { architecture: "amd64", os: "linux" } };

function task(hostname: string, env: readonly string[] = [], mount: Partial<Mount> = {}): NormalizedTask {
  const made = makeTask("t1");
  const container = {
    ...made.spec.container,
    hostname,
    env,
    mounts: [{ ...Mount.create(), target: "/data", ...mount }],
  };
  return { ...made, serviceLabels: FACTS.Service.Labels, spec: { ...made.spec, container } };
}

test("expands the fields that Docker's templates support", () => {
  const text =
    '{{.Service.Name}}-{{.Task.Slot}} {{.Node.Hostname}}/{{.Node.Platform.OS}} {{index .Service.Labels "com.example.zone"}} {{.Service.Labels.tier | upper}}';
  checkTemplate(text);
  assert.equal(renderTemplate(text, FACTS), "web-3 m1/linux a FRONT");
  assert.equal(renderTemplate("plain }} text", FACTS), "plain }} text");
  const variables = "{{$n := .Task.Slot}}{{$n}}{{range $key, $value := .Service.Labels}} {{$key}}={{$value}}{{end}}";
  checkTemplate(variables);
  assert.equal(renderTemplate(variables, FACTS), "3 com.example.zone=a tier=front");
});

test("templates render as on Docker", () => {
  for (const [text, expected] of TEMPLATES) {
    checkTemplate(text);
    assert.equal(renderTemplate(text, FACTS), expected, text);
  }
  for (const text of INVALID_TEMPLATES) {
    const use = () => (checkTemplate(text), renderTemplate(text, FACTS));
    assert.throws(use, { code: "InvalidArgument" }, text);
  }
});

test("slots compare as numbers", () => {
  assert.equal(renderTemplate('{{lt .Task.Slot "10"}} {{gt .Task.Slot 2}}', FACTS), "true true");
});

test("a volume's options and labels are expanded, unless they are not valid templates", () => {
  const volumeOptions = { device: "//nas/db-{{.Task.Slot}}", o: "password=a{{b" };
  const volume = { type: Mount_Type.VOLUME, volumeOptions, volumeLabels: { node: "{{.Node.Hostname}}" } };
  const [mount] = expandTask(task("", [], volume), NODE).spec.container.mounts;
  assert.deepEqual(mount?.volumeOptions, { device: "//nas/db-1", o: "password=a{{b" });
  assert.deepEqual(mount.volumeLabels, { node: "m1" });
});

test("a volume's name belongs to a slot or a task however its template reads the field", () => {
  const volume = (source: string) => Mount.create({ type: Mount_Type.VOLUME, source });
  for (const source of ["{{.Task.Slot}}", "{{with .Task}}{{.Slot}}{{end}}", "{{$t := .Task}}{{$t.Slot}}"])
    assert.deepEqual([isPerSlot(volume(source)), storageKindOf(volume(source))], [true, "local"], source);
  assert.equal(storageKindOf(volume("{{with .Task}}{{.ID}}{{end}}")), "none");
  assert.equal(storageKindOf(volume("db{{/* not .Task.ID */}}")), "local");
  assert.equal(isPerSlot(volume("{{.Service.Name}}")), false);
});

test("index with constant keys reads a field, and with a computed key may read the slot", () => {
  const analyze = (text: string) => {
    const mount = Mount.create({ type: Mount_Type.VOLUME, source: `data-${text}` });
    return [isPerSlot(mount), isPerNode(mount), storageKindOf(mount)];
  };
  for (const [indexed, plain] of [
    ['{{index .Task "ID"}}', "{{.Task.ID}}"],
    ['{{"Name" | index .Task}}', "{{.Task.Name}}"],
    ['{{(index . "Task").ID}}', "{{.Task.ID}}"],
    ['{{index . "Node" "ID"}}', "{{.Node.ID}}"],
    ['{{index .Task "Slot"}}', "{{.Task.Slot}}"],
    ["{{index .Task .Service.Labels.key}}", "{{.Task.Slot}}"],
  ] as const)
    assert.deepEqual(analyze(indexed), analyze(plain), indexed);
  checkTemplate('{{index .Task "Missing"}}');
});

test("rejects an unknown field by name, and an invalid template", () => {
  assert.throws(() => checkTemplate("{{.Task.Number}}"), {
    code: "InvalidArgument",
    message: /unknown field \.Task\.Number; valid fields are \.Service\.ID, .*\.Task\.Slot$/,
  });
  assert.throws(() => checkTemplate("{{if .Task.ID}}{{$x := 1}}{{end}}{{$x}}"), {
    message: /undefined variable "\$x"/,
  });
  assert.throws(() => checkTemplate("{{.Service.Name"), { message: /unclosed action: missing \}\}/ });
  assert.throws(() => checkTemplate("{{nosuch .Task.ID}}"), { message: /function "nosuch" is not defined/ });
});

test("aborts a template that would use unbounded time or memory", () => {
  const labels = Object.fromEntries(Array.from({ length: 50 }, (_, index) => [`l${index}`, "x"]));
  const facts = { ...FACTS, Service: { ...FACTS.Service, Labels: labels } };
  const open = "{{range .Service.Labels}}";
  assert.throws(() => renderTemplate(`${open}${open.replace(".", "$.").repeat(2)}x{{end}}{{end}}{{end}}`, facts), {
    message: /rendering exceeded the step limit/,
  });
  const doubled = (times: number, inside: string): string =>
    `{{with .Service.Name}}${'{{with printf "%s%s" . .}}'.repeat(times)}${inside}${"{{end}}".repeat(times + 1)}`;
  assert.throws(() => renderTemplate(doubled(30, "x"), FACTS), { message: /longer than 1048576 characters/ });
  assert.throws(() => renderTemplate(doubled(17, "{{.}}".repeat(1_000)), FACTS), {
    message: /rendering exceeded the step limit/,
  });
  const nested = "{{if .Service.Labels}}{{range .Service.Labels}}".repeat(3) + "x" + "{{end}}{{end}}".repeat(3);
  assert.throws(() => renderTemplate(nested, facts), { code: "InvalidArgument" });
  for (const endless of ["{{range 1000000000000}}{{end}}", '{{define "a"}}{{template "a"}}{{end}}{{template "a"}}'])
    assert.throws(() => renderTemplate(endless, FACTS), { code: "InvalidArgument" });
  for (const deep of ["(".repeat(50_000), `1${" | not".repeat(50_000)}`, `if 1${"}}{{else if 1".repeat(50_000)}`])
    assert.throws(() => checkTemplate(`{{${deep}}}`), { message: /nested too deeply/ });
  assert.throws(() => renderTemplate('{{pad "" 1000000000 0}}', FACTS), {
    message: /invalid width 1000000000: the maximum is/,
  });
});

test("a task's environment, hostname and mounts are expanded on its node", () => {
  const filled = expandTask(
    task("{{.Service.Name}}-{{.Task.Slot}}", ["NODE={{.Node.Hostname}}"], { target: "/data/{{.Task.Name}}" }),
    NODE,
  );
  const { env, hostname, mounts } = filled.spec.container;
  assert.deepEqual([hostname, env], ["web-1", ["NODE=m1"]]);
  assert.equal(mounts[0]?.target, `/data/web.1.${taskId("t1")}`);
  const plain = task("web");
  assert.equal(expandTask(plain, NODE), plain);
});

test("rejects a template that expands to an invalid host name or path", () => {
  const named = { ...task("{{.Service.Name}}"), serviceName: "test_nginx" };
  assert.equal(expandTask(named, NODE).spec.container.hostname, "test_nginx");
  assert.throws(() => expandTask(task("{{.Node.Hostname}}\nx"), NODE), {
    message: /expands to "m1\\nx", which is not a valid hostname/,
  });
  const up = { target: '/data/{{index .Service.Labels "tier"}}{{"/../.."}}' };
  assert.throws(() => expandTask(task("", [], up), NODE), {
    message: /it must be absolute and must not contain "\.\."/,
  });
});
