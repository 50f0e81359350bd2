import { heartbeatFailure, type NodeId } from '#libs/model';
import { expect } from 'chai';
import { Stage } from './testing/stage.js';

describe('the only task behind a published port, while another node has just gone down', () => {
  for (const [command, image] of [
    ['deploy web:3,port=81,on=n1', 'demo:2'],
    ['rollback web', 'demo:1'],
    ['undo', 'demo:1'],
  ] as const)
    it(`runs ${image} soon after "${command}"`, () => {
      const stage = new Stage();
      stage.run('node n2');
      for (const tag of [1, 2])
        for (const line of [`deploy web:${tag},port=81,on=n1`, 'run 20']) stage.run(line);
      const { status } = stage.world.view.nodes.get('n2' as NodeId)!;
      stage.world.patchNode('n2' as NodeId, {
        status: { ...status, state: 'down', message: heartbeatFailure },
      });
      for (const line of [command, 'run 10']) stage.run(line);
      expect(stage.run('show')).to.include(`${image} running`);
    });
});
