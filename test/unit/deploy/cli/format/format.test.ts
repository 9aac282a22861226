// Tests Docker-style tables, templates and lists.

import assert from "node:assert/strict";
import { test } from "node:test";
import { formatList } from "../../../../../deploy/cli/format/list.ts";
import { pretty } from "../../../../../deploy/client/describe/pretty.ts";
import { table } from "../../../../../deploy/client/describe/table.ts";
import { compileTemplate } from "../../../../../proto/base/template.ts";

const value = {
  ID: "abc",
  Spec: { Name: "web", Labels: { zone: "a", tier: "front" }, Replicas: 3, Env: ["A=1", "B=2"] },
  Empty: "",
};

function render(template: string): string {
  return compileTemplate(template)(value);
}

test("a template prints fields, nested and bare", () => {
  assert.equal(render("{{.ID}}: {{ .Spec.Name }} {{.Spec.Replicas}}"), "abc: web 3");
});

test("json prints a value as JSON, called or piped", () => {
  assert.equal(render("{{json .Spec.Env}}"), '["A=1","B=2"]');
  assert.equal(render("{{.Spec.Env | json}}"), '["A=1","B=2"]');
});

test("lists and maps print in Go's notation", () => {
  assert.equal(render("{{.Spec.Env}} {{.Spec.Labels}}"), "[A=1 B=2] map[tier:front zone:a]");
});

test("range, if, else and index work", () => {
  assert.equal(render("{{range .Spec.Env}}<{{.}}>{{end}}"), "<A=1><B=2>");
  assert.equal(render("{{if .Empty}}full{{else}}empty{{end}}"), "empty");
  assert.equal(render('{{index .Spec.Labels "zone"}}'), "a");
  assert.equal(render('{{join .Spec.Env ","}}|{{upper .ID}}|{{len .Spec.Env}}'), "A=1,B=2|ABC|2");
  assert.equal(render('{{if eq .Spec.Name "web"}}yes{{end}}'), "yes");
});

test("with, variables, else if and range with a key work as Go's", () => {
  assert.equal(render("{{range $k, $v := .Spec.Labels}}{{$k}}={{$v}};{{end}}"), "tier=front;zone=a;");
  assert.equal(render("{{range $i, $e := .Spec.Env}}{{if $i}},{{end}}{{$e}}{{end}}"), "A=1,B=2");
  assert.equal(render("{{range .Spec.Env}}{{$.ID}}{{.}} {{end}}"), "abcA=1 abcB=2 ");
  assert.equal(render("{{with .Spec}}{{.Name}}{{end}}{{with .Gone}}x{{else}}none{{end}}"), "webnone");
  assert.equal(render("{{with $s := .Spec}}{{$s.Name}}{{end}}{{$n := len .Spec.Env}}{{$n}}"), "web2");
  assert.equal(render('{{if eq .ID "x"}}1{{else if eq .ID "abc"}}2{{else}}3{{end}}'), "2");
  assert.equal(render('{{printf "%.2s|%-4s|%q" .ID .ID .ID}} {{slice .ID 1 2}}'), 'ab|abc |"abc" b');
  assert.throws(() => render("{{$x}}"), { message: /undefined variable "\$x"/ });
  assert.throws(() => render("{{if .ID}}a{{else}}b{{else}}c{{end}}"), { message: /unexpected \{\{else\}\}/ });
});

test("a missing field is empty when printed, compared or encoded as JSON", () => {
  assert.equal(render('[{{.Gone}}] {{json .Gone}} {{if eq .Gone ""}}empty{{end}} {{len .Gone}}'), "[] null empty 0");
  assert.throws(() => render("{{.Gone.State}}"), { message: /field State of a missing field/ });
});

test("backslash t and n mean tab and newline, as shells pass them on", () => {
  assert.equal(render("{{.ID}}\\t{{.Spec.Name}}\\n"), "abc\tweb\n");
});

test("rejects an invalid template and names the problem", () => {
  assert.throws(() => render("{{.ID"), { code: "InvalidArgument", message: /unclosed action/ });
  assert.throws(() => render("{{nosuch .ID}}"), { message: /function "nosuch" is not defined/ });
  assert.throws(() => render("{{if .ID}}x"), { message: /missing \{\{end\}\}/ });
  assert.throws(() => render("{{.id}}"), { message: /did you mean \.ID/ });
});

test("columns are as wide as their longest cell and at least ten", () => {
  assert.equal(
    table([
      ["ID", "NAME"],
      ["a-long-identifier", "web"],
    ]),
    "ID                  NAME\na-long-identifier   web\n",
  );
});

const rows = [
  { ID: "1", Name: "web" },
  { ID: "2", Name: "db" },
];
const list = {
  rows,
  columns: [
    ["ID", "ID"],
    ["NAME", "Name"],
  ] as const,
  id: "ID",
};

test("a list prints as a table, ids, JSON lines or by template", () => {
  assert.equal(formatList(list, {}), "ID        NAME\n1         web\n2         db\n");
  assert.equal(formatList(list, { quiet: true }), "1\n2\n");
  assert.equal(formatList(list, { format: "json" }), '{"ID":"1","Name":"web"}\n{"ID":"2","Name":"db"}\n');
  assert.equal(formatList(list, { format: "{{.Name}}" }), "web\ndb\n");
  assert.equal(formatList(list, { format: "{{$name := .Name}}{{$name}}" }), "web\ndb\n");
  assert.equal(formatList(list, { format: "table {{.Name}}\\t{{.ID}}" }), "NAME      ID\nweb       1\ndb        2\n");
});

test("rejects a field that rows do not have, and allows testing a boolean field", () => {
  assert.throws(() => formatList(list, { format: "{{.Nmae}}" }), {
    message: "template parsing error: can't evaluate field Nmae: available fields are .ID, .Name",
  });
  const nodes = { ...list, rows: [true, false].map((Self) => ({ ID: "1", Name: "m1", Self })) };
  assert.equal(formatList(nodes, { format: "{{if .Self}}me{{else}}other{{end}} {{.Self}}" }), "me true\nother false\n");
});

test("pretty omits empty values", () => {
  const text = pretty([
    ["ID", "x"],
    ["Gone", ""],
    [
      "Group",
      [
        ["Inner", "1"],
        ["Nothing", ""],
      ],
    ],
    ["Lines", ["a"]],
  ]);
  assert.equal(text, "ID:                  x\nGroup:\n Inner:              1\nLines:\n - a\n");
});
