// Service templates and their results for a service named web with the label tier=front. The unit tests check them
// against tsswarm, and test/docker/templates.test.ts against dockerd.

export const TEMPLATES: readonly (readonly [text: string, result: string])[] = [
  ['{{`{{.Name}}`}} {{"{{.Name}}"}} {{"{{"}}.Name{{"}}"}}', "{{.Name}} {{.Name}} {{.Name}}"],
  ['{{"a"}}}', "a}"],
  ["{{with .Node}}{{.Platform.OS}}{{end}} {{with .Node.Platform}}{{$.Service.Name}}{{end}}", "linux web"],
  ['{{with ""}}a{{else with .Service}}{{.Name}}{{else}}c{{end}}', "web"],
  ["{{$s := .Service}}{{$s.Name}} {{(.Service).Name}} {{ .Service.Name | len }}", "web web 3"],
  ['{{range $k, $v := .Service.Labels}}{{if eq $k "tier"}}{{$v}}{{end}}{{end}}', "front"],
  ["{{range 6}}{{if eq . 1}}{{continue}}{{else if eq . 4}}{{break}}{{end}}{{.}}{{end}}", "023"],
  ["{{range 0}}a{{else}}none{{end}}", "none"],
  ["{{$x := 1}}{{if true}}{{$x = 2}}{{end}}{{$x}}{{if true}}{{$x := 3}}{{$x}}{{end}}{{$x}}", "232"],
  ['{{define "n"}}<{{.Name}}>{{end}}{{template "n" .Service}}{{block "b" 7}}{{$}}{{end}}', "<web>7"],
  ["a \n{{- 1 -}}\t b {{-3}} {{/* }} */}}c {{- /* d */ -}} e", "a1b -3 ce"],
  [String.raw`C:\temp\new {{"a\tb\x41\101\u00e9\xc3\xa9\\\""}}`, 'C:\\temp\\new a\tbAAéé\\"'],
  ["{{'a'}} {{'\\n'}} {{0x1f}} {{017}} {{0b11}} {{1_000}} {{1.5}} {{+2}}", "97 10 31 15 3 1000 1.5 2"],
  ['{{join "-" .Service.Name "a" "b"}}', "web-a-b"],
  ['{{print 1 2 "a" 3 true}}|{{println "a" 1}}', "1 2a3 true|a 1\n"],
  [
    '{{printf "%03d|%-4s|%4s|%05d|%x|%X|%+d|%.2f|%c|%q|%02s|%%" 7 "a" "b" -4 255 "j" 1 1.5 65 "q" "3"}}',
    '007|a   |   b|-0004|ff|6A|+1|1.50|A|"q"|03|%',
  ],
  ['{{or "" "a" .Service.Name}} {{and 1 0 2}} {{not 0}} {{"b" | and 1}} {{or 1 (len 3)}}', "a 0 true b 1"],
  ['{{lt "a" "b"}} {{lt "10" "9a"}} {{ge 10 9}} {{eq 1 2 1}} {{ne "a" "a"}}', "true true true true false"],
  ['{{len "é"}} {{slice "éab" 2}} {{slice "abc" 1 2}} {{index "a" 0}}', "2 ab b 97"],
  [
    `{{html "<a href='x'>&"}} {{urlquery "a b/é~"}} {{js "a'<="}}`,
    String.raw`&lt;a href=&#39;x&#39;&gt;&amp; a+b%2F%C3%A9~ a\'\u003C\u003D`,
  ],
];

export const INVALID_TEMPLATES: readonly string[] = [
  ...["{{}}", "{{.Task.Slot", '{{"a}}', "{{/* a }}", '{{"\\q"}}', "{{'ab'}}", "{{1x}}", "{{(1}}", "{{1)}}", "{{1 2}}"],
  ...["{{end}}", "{{if 1}}", "{{if 1}}{{end 1}}", "{{break}}", "{{$x = 1}}", '{{template "absent"}}', "{{1 | 2}}"],
  ...["{{with .Node}}{{.Name}}{{end}}", '{{if 1}}{{define "a"}}{{end}}{{end}}'],
];
