import type { ApiClient } from '#libs/api-client';
import type { DataPlan } from '#libs/compose';
import { expect } from 'chai';
import { checkData } from './check-data.js';
import { dataLines } from './data-report.js';

describe("checking the plan's data against the nodes", () => {
  let calls = 0;
  let backup: object | undefined;
  afterEach(() => (backup = undefined));
  const lineOf = async (state: 'kept' | 'new', places: Parameters<typeof checkData>[2], list?: object) => {
    calls = 0;
    const call = (name: string) => {
      if (name === 'getVolumeData') return Promise.resolve({ backup });
      calls++;
      return list ? Promise.resolve({ volumes: [], unreachable: [], ...list }) : Promise.reject(new Error());
    };
    const nodes = state === 'kept' ? ['n1'] : [];
    const data: DataPlan = {
      kind: 'volume',
      name: 'db',
      state,
      nodes,
      isPerNode: false,
      hasFirstFiles: false,
      services: [],
    };
    return dataLines(await checkData({ call } as unknown as ApiClient, [data], places))[1];
  };

  it('does not report a lost volume as kept, and queries no node to find that out', async () => {
    expect(await lineOf('kept', { hostnames: new Map([['a', 'n1']]) })).to.include('kept on n1');
    expect(await lineOf('kept', { hostnames: new Map() })).to.include('kept on n1');
    expect(await lineOf('kept', { hostnames: new Map([['b', 'n2']]) })).to.include(
      'was on n1, which is no longer',
    );
    expect(await lineOf('kept', { volumes: [{ name: 'db', nodes: ['n1'], missingOn: 'n1' }] })).to.include(
      'missing on n1',
    );
    expect(calls).to.equal(0);
  });

  it('names the node that has files in a new volume', async () => {
    const copy = { name: 'db', node: 'n2', sizeBytes: 5 };
    expect(await lineOf('new', {}, { volumes: [copy] })).to.include('node.hostname==n2');
    expect(
      await lineOf(
        'new',
        {},
        {
          volumes: [
            { ...copy, sizeBytes: 0 },
            { ...copy, name: 'other' },
          ],
        },
      ),
    ).to.match(/starts empty.*first task$/);
  });

  it('offers the backup of a volume that starts empty, and not of one that is kept', async () => {
    backup = { description: 'the backup of noon', command: 'enxame volume restore db' };
    expect(await lineOf('new', {}, {})).to.match(
      /starts empty.* To restore the backup of noon: enxame volume restore db$/,
    );
    expect(await lineOf('kept', {})).not.to.include('restore');
  });

  it('says when it could not ask every node', async () => {
    for (const list of [undefined, { unreachable: [{ node: 'n2' }] }])
      expect(await lineOf('new', {}, list)).to.include('not all nodes could be checked');
  });
});
