// Rewrites one file: rewords the messages of a source file, or makes a test's comparisons ignore the rewording.

import { type Node, type SourceFile, SyntaxKind } from "typescript/ast";
import * as is from "typescript/ast/is";
import { reworded } from "./letters.ts";

const MATCHING = /\.(includes|startsWith|endsWith|indexOf|match|matchAll|search|split|replace|replaceAll|test|exec)$/;
/** Three words in a row, or two in a place that is named like a message. */
const PROSE = /(^.| )[A-Za-z]+[:;,]? [a-z]+[:;,]? [a-z]+/;
const SHORT_PROSE = /[A-Za-z]{2}[:;,]? /;
const MESSAGE_PLACE = /(Error|invalid|warn)\([^()]*$|\b(message|error|reason|warning)(:| =) $/;
/** The names of subcommands, C prototypes, scripts and protocols. */
const CODE =
  /^"tsswarm \w+ \w+"$|^.[\w *]+\w\(.*\).$|\n|\\r\\n|\\0|^.(show servers|stats socket) |>&2|\/dev\/null|"\$[@\w]/;
/** Flags' help, and text that is stored in the kernel, derives a key, or names a field in a program's output. */
const DATA_PLACE = /(help: |comment: |MARK = |\b(guard|field|hkdfSync)\([^()]*)$/;
const LITERALS: readonly SyntaxKind[] = [
  SyntaxKind.StringLiteral,
  SyntaxKind.NoSubstitutionTemplateLiteral,
  SyntaxKind.TemplateHead,
  SyntaxKind.TemplateMiddle,
  SyntaxKind.TemplateTail,
];

function nodesOf(node: Node, found: Node[] = []): readonly Node[] {
  found.push(node);
  node.forEachChild((child) => void nodesOf(child, found));
  return found;
}

/** The strings in types. The compiler checks their uses, so they are codes even if they look like messages. */
export function tagsOf(file: SourceFile): readonly string[] {
  return nodesOf(file)
    .filter(is.isLiteralTypeNode)
    .map((node) => node.getText());
}

/** The expressions that a node compares, each with the function of lenient.ts that suits it. */
function operandsOf(node: Node): readonly (readonly [Node, string])[] {
  const all = (nodes: readonly Node[], name: string): [Node, string][] =>
    nodes.filter((each) => !is.isSpreadElement(each)).map((each) => [each, name]);
  if (is.isBinaryExpression(node) && /^[!=]==$/.test(node.operatorToken.getText()))
    return all([node.left, node.right], "text");
  if (!is.isCallExpression(node) || !is.isPropertyAccessExpression(node.expression)) return [];
  const [callee, args] = [node.expression.getText(), [...node.arguments]];
  if (/^assert\.(throws|rejects)$/.test(callee)) return all(args.slice(1, 2), "error");
  if (callee.startsWith("assert.")) return all(args.slice(0, 2), /deep/i.test(callee) ? "data" : "text");
  return MATCHING.test(callee) ? all([node.expression.expression, ...args.slice(0, 1)], "texts") : [];
}

/** Leaves patterns and the operands of comparisons as they are, so that they no longer match. */
export function rewordSource(file: SourceFile, tags: ReadonlySet<string>): string {
  const nodes = nodesOf(file);
  const compared = new Set(nodes.flatMap(operandsOf).map(([node]) => node));
  let { text } = file;
  for (const node of nodes.filter(({ kind }) => LITERALS.includes(kind))) {
    let whole = node;
    while (is.isTemplateSpan(whole.parent) || is.isTemplateExpression(whole.parent)) whole = whole.parent;
    if (compared.has(whole) || tags.has(node.getText()) || CODE.test(whole.getText())) continue;
    const before = file.text.slice(Math.max(0, whole.getStart() - 80), whole.getStart());
    if (DATA_PLACE.test(before) || !(MESSAGE_PLACE.test(before) ? SHORT_PROSE : PROSE).test(whole.getText())) continue;
    text = text.slice(0, node.getStart()) + reworded(node.getText()) + text.slice(node.end);
  }
  return text;
}

/** Line numbers do not change. `lenient` is the path of lenient.ts. */
export function rewriteTest(file: SourceFile, lenient: string): string {
  const pieces = file.text.split("");
  for (const [node, name] of nodesOf(file).flatMap(operandsOf).reverse()) {
    // Parentheses end an optional chain, so it must be continued.
    const isChained = is.isPropertyAccessExpression(node.parent) && node.getText().includes("?.");
    const dot = isChained ? /^\s*\./.exec(file.text.slice(node.end))?.[0] : undefined;
    if (dot !== undefined) pieces[node.end + dot.length - 1] = "?.";
    pieces[node.getStart()] = `$lenient.${name}(${pieces[node.getStart()] ?? ""}`;
    pieces[node.end - 1] = `${pieces[node.end - 1] ?? ""})`;
  }
  return `import * as $lenient from ${JSON.stringify(lenient)}; ${pieces.join("")}`;
}
