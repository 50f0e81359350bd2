/**
 * BuildKit's behaviour for each instruction, according to Docker's Dockerfile reference and moby/buildkit's own tests.
 * Each rule is one small stage, and all are stages of one build. A rule's stage leaves its results in `/out`.
 */
import { busyboxImage } from './busybox-image.js';

export interface BuildRule {
  /** The stage's instructions, without the initial FROM. */
  stage: readonly string[];
  /** The base image or stage. Defaults to busybox. */
  from?: string;
  /** The expected files, as `path mode uid:gid content`. Directories end with a slash, and links show their target. */
  out: readonly string[];
}

/** Stages that the rules copy from or use as their base. */
const sources = [
  `FROM ${busyboxImage} AS source`,
  'RUN mkdir -p /linked && echo one > /linked/a && ln /linked/a /linked/b',
  'RUN mkdir -p /tree/sub /empty && echo a > /tree/a && echo s > /tree/sub/s && ln -s a /tree/link \\',
  '  && echo one > /single && chmod 600 /single && chown 5:6 /single \\',
  '  && chmod 750 /tree && chmod 700 /tree/sub && chown -hR 100:200 /tree && rmdir /var/empty',
  'FROM scratch AS nothing',
  `FROM ${busyboxImage} AS parent`,
  'ARG FROM_PARENT=known',
  'ENV HIDDEN=env',
  'ARG HIDDEN=arg',
  'WORKDIR /out',
  `FROM ${busyboxImage} AS trigger`,
  'ONBUILD COPY a.txt /out/triggered',
  `FROM ${busyboxImage} AS for-triggers`,
  'RUN echo made > /made',
  `FROM ${busyboxImage} AS taking-trigger`,
  'ONBUILD COPY --from=for-triggers /made /out/',
];

export const contextFiles: Record<string, string> = {
  'a.txt': 'a',
  'b.txt': 'b',
  'another-a.txt': 'a',
  'with space.txt': 'spaced',
  'list[0].txt': 'bracket',
  'run.sh': '#!/bin/sh\n',
  'left.out': 'never',
  'kept.out': 'kept',
  'dir1/one': '1',
  'dir1/deep/file.md': 'md',
  'dir2/two': '2',
  passwd: 'root:x:0:0::/:/bin/sh\nnobody:x:65534:60000::/:/bin/sh\n',
  '.dockerignore': '*.out\n!kept.out\n',
};

const tree = ['a 644 100:200 a', 'link 777 100:200 -> a', 'sub/ 700 100:200', 'sub/s 644 100:200 s'];

export const buildRules: Record<string, BuildRule> = {
  'COPY of a folder takes what is in it': {
    stage: ['COPY dir1 /out'],
    out: ['deep/ 755 0:0', 'deep/file.md 644 0:0 md', 'one 644 0:0 1'],
  },
  'COPY into a folder that is there needs no slash': {
    stage: ['WORKDIR /out', 'COPY a.txt /out', 'COPY b.txt .'],
    out: ['a.txt 644 0:0 a', 'b.txt 644 0:0 b'],
  },
  'COPY to nothing is to the working directory': {
    stage: ['WORKDIR /out', 'ENV nothing=""', 'COPY a.txt $nothing'],
    out: ['a.txt 644 0:0 a'],
  },
  'COPY of patterns that fit nothing copies the rest': {
    stage: ['COPY a.txt none* no/where* /out/', 'COPY none* /out/never/'],
    out: ['a.txt 644 0:0 a'],
  },
  'COPY of several folders puts them together': {
    stage: ['COPY dir* /out'],
    out: ['deep/ 755 0:0', 'deep/file.md 644 0:0 md', 'one 644 0:0 1', 'two 644 0:0 2'],
  },
  'COPY of several files to one name leaves the last': {
    stage: ['COPY a.txt b.txt /out/name'],
    out: ['name 644 0:0 b'],
  },
  'COPY stays in the context': { stage: ['COPY ../../a.txt /out/'], out: ['a.txt 644 0:0 a'] },
  'COPY as a list takes names with spaces': {
    stage: ['COPY ["with space.txt", "/out/"]'],
    out: ['with space.txt 644 0:0 spaced'],
  },
  'COPY takes brackets as they are when they are escaped': {
    stage: ['COPY list[[]0].txt /out/'],
    out: ['list[0].txt 644 0:0 bracket'],
  },
  'COPY knows variables in names': {
    stage: ['ARG FILE=a.txt', 'COPY ${FILE} /out/${FILE%.txt}'],
    out: ['a 644 0:0 a'],
  },
  'a stage of nothing has a root to copy and to mount': {
    stage: ['COPY --from=nothing / /out/empty/', 'RUN --mount=from=nothing,target=/mnt test -z "$(ls /mnt)"'],
    out: ['empty/ 755 0:0'],
  },
  'COPY leaves out what .dockerignore names': {
    stage: ['COPY *.out /out/'],
    out: ['kept.out 644 0:0 kept'],
  },
  'COPY --exclude leaves out more': {
    stage: ['COPY --exclude=**/*.md --exclude=one dir1 /out/'],
    out: ['deep/ 755 0:0'],
  },
  'COPY --parents brings the folders above along': {
    stage: [
      'COPY --parents dir1/deep/file.md dir*/./t* /out/',
      'COPY --parents --from=source /tree/sub/s /tree/./**/s /out/',
    ],
    out: [
      'dir1/ 755 0:0',
      'dir1/deep/ 755 0:0',
      'dir1/deep/file.md 644 0:0 md',
      'sub/ 700 100:200',
      'sub/s 644 100:200 s',
      'tree/ 750 100:200',
      'tree/sub/ 700 100:200',
      'tree/sub/s 644 100:200 s',
      'two 644 0:0 2',
    ],
  },
  'COPY --chmod by digits is the mode of the folders that it makes, too, if they can be entered with it': {
    stage: [
      'COPY --chmod=700 dir1 /out/new',
      'COPY --chmod=u=rwx a.txt /out/letters/',
      'COPY --chmod=640 a.txt /out/file/',
    ],
    out: [
      'file/ 755 0:0',
      'file/a.txt 640 0:0 a',
      'letters/ 755 0:0',
      'letters/a.txt 744 0:0 a',
      'new/ 700 0:0',
      'new/deep/ 700 0:0',
      'new/deep/file.md 700 0:0 md',
      'new/one 700 0:0 1',
    ],
  },
  'COPY --chmod takes letters': {
    stage: ['COPY --chmod=+x run.sh /out/', 'COPY --chmod=u=rwX,go=X dir1 /out/'],
    out: ['deep/ 711 0:0', 'deep/file.md 600 0:0 md', 'one 600 0:0 1', 'run.sh 755 0:0 #!/bin/sh'],
  },
  'COPY --chown owns the folders that it makes': {
    stage: ['COPY --chown=7:8 a.txt /out/new/'],
    out: ['new/ 755 7:8', 'new/a.txt 644 7:8 a'],
  },
  "COPY --chown=USER gives the user's own group": {
    stage: ['COPY passwd /etc/', 'COPY --chown=nobody a.txt /out/', 'COPY --chown=7 b.txt /out/'],
    out: ['a.txt 644 65534:60000 a', 'b.txt 644 7:7 b'],
  },
  'COPY --chown gives to root what is for strangers': {
    stage: ['COPY --chown=stranger a.txt /out/', 'COPY --chown=:5 b.txt /out/'],
    out: ['a.txt 644 0:0 a', 'b.txt 644 0:5 b'],
  },
  'COPY --link follows no links of the image below': {
    stage: ['RUN mkdir /out /real && ln -s /real /out/link', 'COPY --link a.txt /out/link/'],
    out: ['link/ 755 0:0', 'link/a.txt 644 0:0 a'],
  },
  'COPY --from keeps owners and modes, but for the folder it makes': {
    stage: ['COPY --from=source /tree /out/new', 'COPY --from=source /single /out/'],
    out: ['new/ 755 0:0', ...tree.map((line) => `new/${line}`), 'single 600 5:6 one'],
  },
  'COPY --from keeps several names of one file, and follows a link that it is given': {
    stage: [
      'COPY --from=source /linked /linked',
      'COPY --from=source /tree/link /out/',
      'RUN stat -c %h /linked/b > /out/names',
    ],
    out: ['link 644 100:200 a', 'names 644 0:0 2'],
  },
  'COPY --from into a folder leaves it as it is': {
    stage: ['COPY --from=source --chown=3:4 /empty /out/there', 'COPY --from=source /tree /out/there'],
    out: ['there/ 755 3:4', ...tree.map((line) => `there/${line}`)],
  },
  'COPY --from with --chown gives all to one': {
    stage: ['COPY --from=source --chown=7:8 /tree/sub /out/'],
    out: ['s 644 7:8 s'],
  },
  'COPY --from makes an empty folder of an empty one': {
    stage: ['COPY --from=source /empty /out/empty'],
    out: ['empty/ 755 0:0'],
  },
  'COPY --from takes patterns, and those that fit nothing': {
    stage: ['COPY --from=source /tree/[a-k] /nowhere/* /tree/sub/z* /out/'],
    out: ['a 644 100:200 a'],
  },
  'COPY --from takes numbers, any case, and paths from the root': {
    stage: ['COPY --from=0 single /out/0', 'WORKDIR /tree', 'COPY --from=SOURCE ./single /out/1'],
    out: ['0 600 5:6 one', '1 600 5:6 one'],
  },
  'COPY makes files of here-documents': {
    stage: [
      'ENV WHO=me',
      'COPY <<one <<"two" /out/',
      'I am $WHO',
      'one',
      'I am $WHO',
      'two',
      'COPY --chmod=+x <<-END /out/named',
      '\ttab',
      'END',
    ],
    out: ['named 755 0:0 tab', 'one 644 0:0 I am me', 'two 644 0:0 I am $WHO'],
  },
  'COPY of a here-document takes its escapes, and leaves its quotes': {
    stage: ['COPY <<E /out/file', `it's "\\$HOME" \\\\`, 'E'],
    out: [`file 644 0:0 it's "$HOME" \\`],
  },
  'ADD unpacks an archive, which keeps its owners': {
    stage: ['ADD files.tar /out/'],
    out: ['packed 640 7:8 packed'],
  },
  'ADD --chown owns what was unpacked': {
    stage: ['ADD --chown=3:4 files.tar /out/new/'],
    out: ['new/ 755 3:4', 'new/packed 640 3:4 packed'],
  },
  'ADD --chmod changes nothing that was unpacked': {
    stage: ['ADD --chmod=700 files.tar /out/'],
    out: ['packed 640 7:8 packed'],
  },
  'ADD --unpack=false copies an archive': {
    stage: ['ADD --unpack=false files.tar /kept', 'RUN mkdir /out && tar -tf /kept > /out/list'],
    out: ['list 644 0:0 packed'],
  },
  'WORKDIR makes its folders for USER': {
    stage: [
      'USER anna',
      'WORKDIR /out/one/two',
      'USER 7',
      'WORKDIR ../seven',
      'USER anna:audio',
      'WORKDIR /out/audio',
    ],
    out: ['audio/ 755 1000:29', 'one/ 755 1000:1000', 'one/seven/ 755 7:7', 'one/two/ 755 1000:1000'],
  },
  'WORKDIR leaves a folder that is there as it is': {
    stage: ['COPY --from=source --chown=3:4 /empty /out/there', 'USER anna', 'WORKDIR /out/there'],
    out: ['there/ 755 3:4'],
  },
  'VOLUME keeps what RUN and COPY put there later': {
    stage: [
      'VOLUME /out /out/deep',
      'RUN mkdir -p /out/deep && echo run > /out/run && echo x > /out/deep/x',
      'COPY a.txt /out/',
    ],
    out: ['a.txt 644 0:0 a', 'deep/ 755 0:0', 'deep/x 644 0:0 x', 'run 644 0:0 run'],
  },
  'VOLUME may name a file': { stage: ['COPY a.txt /out/', 'VOLUME /out/a.txt'], out: ['a.txt 644 0:0 a'] },
  'COPY finds no step again that had another name': {
    stage: ['COPY another-a.txt /out/'],
    out: ['another-a.txt 644 0:0 a'],
  },
  'RUN finds files of a stage in a new cache': {
    stage: [
      'WORKDIR /out',
      'RUN --mount=type=cache,id=filled,target=/c,from=source,source=/tree/sub cat /c/s > s',
    ],
    out: ['s 644 0:0 s'],
  },
  'RUN finds a stage with its owners and links in a new cache': {
    stage: [
      'WORKDIR /out',
      'RUN --mount=type=cache,id=owned,target=/c,from=source,source=/tree stat -c "%u:%g %N" /c/link > link',
    ],
    out: ["link 644 0:0 100:200 '/c/link' -> 'a'"],
  },
  'RUN --mount without a target is the working directory; a slash at its end makes no other cache': {
    stage: [
      'WORKDIR /out',
      'RUN --mount=source=dir1 cat one > /one',
      'RUN --mount=type=cache,target=/slash/ echo kept > /slash/kept',
      'RUN --mount=type=cache,target=/slash cat /slash/kept /one > both',
    ],
    out: ['both 644 0:0 kept|1'],
  },
  'RUN with a list and more behind it is a line for the shell': {
    stage: ['WORKDIR /out', 'RUN ["true"] || echo shell > file'],
    out: ['file 644 0:0 shell'],
  },
  'RUN takes here-documents: a script, a program, input': {
    stage: [
      'WORKDIR /out',
      'RUN <<EOF',
      'echo "$0" > script',
      'EOF',
      'RUN <<program',
      '#!/bin/sh',
      'echo "$0" > program',
      'program',
      'RUN cat > input <<EOF',
      'typed',
      'EOF',
    ],
    out: ['input 644 0:0 typed', 'program 644 0:0 /dev/pipes/program', 'script 644 0:0 /bin/sh'],
  },
  'RUN goes on over comments and empty lines': {
    stage: ['WORKDIR /out', 'RUN echo one > file \\', '# a comment', '', '  && echo two >> file'],
    out: ['file 644 0:0 one|two'],
  },
  'ARG and ENV count in the order of the file': {
    stage: [
      'ENV A=env',
      'ARG A=arg',
      'ARG B=arg',
      'ENV B=env C=env',
      'ARG C',
      'WORKDIR /out',
      'RUN echo $A $B $C > $A',
    ],
    out: ['arg 644 0:0 arg env env'],
  },
  'ARG that is given needs no default': {
    stage: ['ARG GIVEN=${NOTHING:?is missing}', 'WORKDIR /out', 'RUN echo $GIVEN > file'],
    out: ['file 644 0:0 given'],
  },
  'ARG without a value is no variable, with an empty one it is': {
    stage: ['ARG UNSET', 'ARG EMPTY=', 'WORKDIR /out', 'RUN echo ${UNSET-unset} ${EMPTY-unset}. > file'],
    out: ['file 644 0:0 unset .'],
  },
  'ARG is known in stages that go on': {
    from: 'parent',
    stage: ['RUN echo $FROM_PARENT $HIDDEN > file'],
    out: ['file 644 0:0 known arg'],
  },
  'ARG knows the target, and proxies need none': {
    stage: [
      'WORKDIR /out',
      'ARG TARGETSTAGE TARGETOS',
      'RUN echo $TARGETSTAGE $TARGETOS $HTTP_PROXY $http_proxy > file',
    ],
    out: ['file 644 0:0 default linux proxy:1 proxy:1'],
  },
  'ONBUILD runs in stages that go on': { from: 'trigger', stage: [], out: ['triggered 644 0:0 a'] },
  'ONBUILD takes from stages that nothing else names': {
    from: 'taking-trigger',
    stage: [],
    out: ['made 644 0:0 made'],
  },
};

const names = Object.keys(buildRules);

export function rulesDockerfile(): string {
  const stages = Object.values(buildRules).flatMap(({ from = busyboxImage, stage }, i) => [
    `FROM ${from} AS rule-${i}`,
    ...stage,
  ]);
  const results = names.map((_name, i) => `COPY --from=rule-${i} /out /rules/${i}`);
  return [...sources, ...stages, `FROM ${busyboxImage}`, ...results, ''].join('\n');
}

/** Lists the files below `/rules`, in the format that `rulesIn` parses. */
export const rulesScript = `cd /rules; for rule in *; do cd /rules/$rule; find . | sort | while read -r path; do
  [ "$path" = . ] && continue
  if [ -L "$path" ]; then what=" -> $(readlink "$path")"; elif [ -d "$path" ]; then what=; path=$path/
  else what=" $(tr '\\n' '|' < "$path" | sed 's/|$//')"; fi
  echo "$rule \${path#./} $(stat -c '%a %u:%g' "\${path%/}")$what"
done; done`;

/** Groups the output lines of `rulesScript` by rule name. */
export function rulesIn(output: string): Record<string, string[]> {
  const found: Record<string, string[]> = Object.fromEntries(names.map((name) => [name, []]));
  for (const line of output.split('\n')) {
    const [, number = '', rest = ''] = /^(\d+) (.*)$/.exec(line) ?? [];
    found[names[Number(number)] ?? line]?.push(rest);
  }
  return found;
}
