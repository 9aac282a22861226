// Fuzzes Go templates, which deployers can put in service specs and configs.

import assert from "node:assert/strict";
import { compileTemplate } from "../../proto/base/template.ts";
import { FUNCTIONS } from "../../proto/base/template/functions.ts";
import { type Target, unlessRejected } from "./mutate.ts";

const VALUE = { Name: "wéb😀", Slot: 3, On: true, None: null, List: ["a", "b"], Labels: { a: "1", "b.c": "" } };

export const template: Target = {
  samples: [
    '{{.Name}}\\t{{json .}} {{index .Labels "b.c" | upper}}{{/* note */}}',
    "{{range $key, $value := .Labels}}{{if eq $key `a`}}{{continue}}{{else if $value}}x{{end}}{{else}}-{{end}}",
    '{{- with $x := .List -}} {{join $x ","}} {{slice $x 1 2}} {{len (split "a b" " ")}} {{- end}}',
    `{{printf "%-8s %05.2f %x %q %v %[1]d %*d" .Name 1.5 .Slot .Name .List 4 'a'}}`,
    '{{define "t"}}{{.}}{{end}}{{template "t" .Slot}}{{block "b" .}}{{pad .Name 1 2}}{{end}}',
    '{{$s := "\\u00e9\\x41"}}{{range 3}}{{$s = print $s $s}}{{end}}{{truncate $s 2}}{{and (lt 0x1 2e1) (not nil)}}',
  ].map((text) => Buffer.from(text)),
  tokens: [
    ...Object.keys(FUNCTIONS).flatMap((name) => [`{{${name} `, ` | ${name} `]),
    ...["{{", "}}", "{{end}}", "{{else}}", "{{break}}", "{{range .List}}", "{{if .On}}", '{{template "t" .}}', "-"],
    ...["(", ")", "|", " ", ".", "$", "$x", ":=", '"', "'", "`", "\\", "\\U", "\\ud800", "%", "%c", "%U", "%.", "*"],
    ...[" .List ", " .Labels ", " .None ", " nil ", " -1 ", " 1e308 ", "99", "999999999", ".constructor", ".__proto__"],
  ],
  check(input) {
    const text = unlessRejected(() => compileTemplate(input.toString())(VALUE));
    assert.doesNotMatch(text ?? "", /\[native code\]/, "the template reached a JavaScript function");
  },
};
