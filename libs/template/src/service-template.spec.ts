import { isEnxameError } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { expandTemplate } from './service-template.js';

const context = {
  service: { id: 'svc1', name: 'web', labels: { tier: 'front', zone: 'a<b' } },
  node: { id: 'node1', hostname: 'host-1', os: 'linux', architecture: 'x86_64' },
  task: { id: 'task1', name: 'web.3.task1', slot: '3' },
};
const payloads = {
  secret: (name: string) => `secret of ${name}`,
  config: (name: string) => `config of ${name}`,
  env: (name: string) => (name === 'MODE' ? 'prod' : ''),
};
const expand = (text: string): string => expandTemplate(text, context, payloads);

/** Expected texts are those of Go's text/template. */
const filled: Record<string, [text: string, expected: string][]> = {
  'fields and maps': [
    ['plain } text {', 'plain } text {'],
    ['{{.Service.ID}}/{{ .Service.Name }}', 'svc1/web'],
    ['{{.Service.Labels.tier}}-{{index .Service.Labels "tier"}}-{{.Service.Labels.none}}', 'front-front-'],
    ['{{.Node.ID}} {{.Node.Platform.OS}}/{{.Node.Platform.Architecture}}', 'node1 linux/x86_64'],
    ['{{.Task.Name}} {{(.Task).Slot}} {{$.Task.ID}}', 'web.3.task1 3 task1'],
    ['{{.Service.Labels}}', 'map[tier:front zone:a<b]'],
    ['{{.Node.Platform}}', '{x86_64 linux}'],
  ],
  'white space and comments': [
    ['a  {{- " b " -}}  c', 'a b c'],
    ['a {{/* nothing */}} b', 'a  b'],
    ['a {{- /* nothing */ -}} b', 'ab'],
    ['{{\n.Task.Slot\n}}', '3'],
    ['{{3 -}} x', '3x'],
    ['{{-3}}', '-3'],
  ],
  'conditions and loops': [
    ['{{if eq (env "MODE") "prod"}}live{{else}}test{{end}}', 'live'],
    ['{{if .Service.Labels.none}}a{{else if eq .Task.Slot "3"}}b{{else}}c{{end}}', 'b'],
    ['{{with .Service}}{{.Name}}{{end}}{{with .Service.Labels.none}}x{{else}}y{{end}}', 'weby'],
    ['{{range $k, $v := .Service.Labels}}{{$k}}={{$v}};{{end}}', 'tier=front;zone=a<b;'],
    ['{{range .Service.Labels}}{{.}},{{end}}', 'front,a<b,'],
    ['{{range 5}}{{if eq . 3}}{{break}}{{end}}{{if eq . 1}}{{continue}}{{end}}{{.}}{{end}}', '02'],
    ['{{range 0}}x{{else}}none{{end}}', 'none'],
    ['{{if and .Service.Name (not .Service.Labels.none)}}yes{{end}}', 'yes'],
  ],
  'variables, pipelines, other templates': [
    ['{{$a := "x"}}{{if true}}{{$a = "y"}}{{end}}{{$a}}', 'y'],
    ['{{.Node.Hostname | printf "%s:%d" "a" | printf "%q"}}', String.raw`"a:%!d(string=host-1)"`],
    ['{{define "t"}}<{{.}}>{{end}}{{template "t" .Task.Slot}}{{template "t" 4}}', '<3><4>'],
    ['{{block "b" .Service}}{{.Name}}{{end}}', 'web'],
    ['{{secret "key" | len}}', '13'],
  ],
  functions: [
    ['{{or .Service.Labels.none "else"}} {{and 1 0 2}} {{or 0 ""}}', 'else 0 '],
    ['{{len .Service.Labels}} {{len "héé"}} {{slice "abcdef" 1 3}}', '2 5 bc'],
    ['{{lt 1 2}} {{ge 2 2}} {{ne "a" "b"}} {{eq 1 2 3 1}} {{le 1.5 1.5}}', 'true true true true true'],
    ['{{print 1 2 "a" 3 4}} {{println "a" 1}}', '1 2a3 4 a 1\n'],
    ['{{html .Service.Labels.zone}} {{js "it\'s"}} {{urlquery "a b&c"}}', "a&lt;b it\\'s a+b%26c"],
    ['{{join "," "a" "b"}}', 'a,b'],
    [
      '{{0x1F}} {{1_000}} {{017}} {{\'a\'}} {{1e3}} {{1.50}} {{`raw\\n`}} {{"\\u00e9\\t"}}',
      '31 1000 15 97 1000 1.5 raw\\n é\t',
    ],
  ],
  printf: [
    ['{{printf "%05d|%-5s|%5s|%x|%X|%+d" 42 "ab" "cd" 255 "hi" 7}}', '00042|ab   |   cd|ff|6869|+7'],
    ['{{printf "%.2f %e %g %6.1f" 3.14159 1500.0 0.5 2.26}}', '3.14 1.500000e+03 0.5    2.3'],
    ['{{printf "%v %t %q %c %U %%" true false "a\\"b" 65 65}}', 'true false "a\\"b" A U+0041 %'],
    [
      '{{printf "%d %s" 1}} {{printf "%d" 1 2}} {{printf "%z" 1}}',
      '1 %!s(MISSING) 1%!(EXTRA int=2) %!z(int=1)',
    ],
    ['{{printf "%*d|%.3s|%T" 4 7 "abcdef" "x"}}', '   7|abc|string'],
  ],
};

const refused: [text: string, words: string][] = [
  ['{{.Service.Nam}}', "1:3: can't evaluate field Nam in type struct"],
  ['a\n b{{nope 1}}', '2:5: function "nope" not defined'],
  ['{{if true}}x', 'unexpected EOF'],
  ['x{{end}}', 'unexpected {{end}}'],
  ['{{.Service.Name', 'unclosed action'],
  ['{{/* x}}', 'unclosed comment'],
  ['{{$x}}', 'undefined variable "$x"'],
  ['{{}}', 'missing value for command'],
  ['{{1 | }}', 'missing value after |'],
  ['{{eq 1 "a"}}', 'error calling eq: incompatible types for comparison'],
  ['{{"a" "b"}}', "can't give argument to non-function"],
  ['{{define "a"}}{{template "a"}}{{end}}{{template "a"}}', 'exceeded maximum template depth'],
  ['{{range 100000}}{{range 100000}}{{end}}{{end}}', 'takes more than'],
  ['{{$x := "a"}}{{range 40}}{{$x = print $x $x}}{{end}}', 'is longer than'],
  [`${'{{if true}}'.repeat(200)}`, 'nested deeper than'],
];

describe('templates of services', () => {
  for (const [subject, table] of Object.entries(filled)) {
    it(`fill in ${subject} as Go does`, () => {
      for (const [text, expected] of table) expect(expand(text), text).to.equal(expected);
    });
  }

  it('are refused with line, column and reason', () => {
    for (const [text, words] of refused) expect(() => expand(text), text).to.throw(words);
  });

  it('never fail with any other error, whatever is between the braces', () => {
    const pieces =
      '{{ }} {{- -}} if range else end . .Service $x := = | ( ) "a" 1 0x - ` \' , \\ \n é nil true 1.5e eq len index slice with break block /* */ define template "d" printf "%d%s%*v"';
    const words = fc.constantFrom(...pieces.split(' '), ' ');
    fc.assert(
      fc.property(fc.array(words, { maxLength: 25 }), (drawn) => {
        try {
          expand(drawn.join(''));
        } catch (error) {
          if (!isEnxameError(error)) throw error;
        }
      }),
      { seed: 11, numRuns: 20_000 },
    );
  });
});
