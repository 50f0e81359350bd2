/** The command lines that the `interfaces` benchmark times. They run in the directory of the stack `shop`. */

/** These change nothing, so each runs several times. The stack `bulk` has all services but three. */
export const readingSteps = `
enxame completion bash
enxame deploy --dry-run
enxame deploy -f bulk.yaml --dry-run
enxame deploy -f chain.yaml --dry-run
enxame preview ls
enxame stack ls
enxame stack status bulk
enxame stack history bulk
enxame stack undo bulk --dry-run
enxame routes
enxame gateway status
enxame gateway traefik
enxame gateway ca localhost
enxame gateway failover status
enxame rollout status shop_web
enxame rollout history shop_web
enxame autoscale
enxame cron ls
enxame cron history shop_report
enxame cron next @daily
enxame rebalance --dry-run
enxame status
enxame why shop_web
enxame logs shop_db
enxame logs bulk --tail 10
enxame events
enxame alert ls
enxame volume ls
enxame volume backups shop_db
enxame backup target show
enxame backup lines shop_db
enxame backup key
enxame token ls
enxame sso status
enxame trust ls
enxame audit
enxame dev ls
enxame debug loops
docker info
docker node ls
docker node ps
docker service ls
docker service ps shop_web
docker service logs shop_db
docker stack ls
docker stack ps bulk
docker network ls
docker ps
docker images
docker volume ls
docker system df`
  .trim()
  .split('\n');

/** These run once, in this order. A line that begins with `#` only prepares the next one. */
export const changingSteps = `
enxame check
enxame exec shop_db -- true
enxame run shop_report -- true
enxame cron run --wait shop_report
enxame cron pause shop_report
enxame cron resume shop_report
# docker service update -d --args 'sleep 999' shop_report && enxame cron run shop_report
enxame cron cancel shop_report
enxame cron swarm-cronjob off
enxame rebalance --auto off
enxame alert add second --webhook $WEBHOOK
enxame alert test second
enxame alert mute shop_db --for 1m
enxame alert rm second
enxame dashboard
enxame token create ci --role viewer -q > token
DOCKER_CONFIG=$PWD/client enxame login https://$ADDRESS:7443 < token
enxame token rm ci
enxame sso enable $PROVIDER
enxame sso grant group:ops --role admin
enxame sso revoke group:ops
enxame sso disable
enxame trust add ci --github-repository-id 1 --ref refs/heads/main --role deployer --stack shop
enxame trust rm ci
enxame gateway import-certificates acme.json
enxame gateway failover set --command /bin/true
enxame gateway failover test
enxame gateway failover rm
enxame gateway acme --off
enxame gateway disable
enxame gateway enable
enxame preview enable shop --domain preview.localhost --data-from shop
enxame deploy --preview pr-1 --yes 
enxame preview reset pr-1 -p shop
enxame preview rm pr-1 -p shop
enxame preview disable shop
# docker service update -d --label-add enxame.rollout=canary --label-add enxame.rollout.promote=manual --label-add enxame.rollout.step-time=2s --env-add A=1 shop_web
enxame rollout abort shop_web
# enxame rollout status --watch shop_web || true; docker service update -d --env-add A=2 shop_web; enxame rollout status --watch --until-promotion shop_web
enxame rollout promote shop_web
# enxame rollout status --watch shop_web
enxame rollout undo shop_web --detach
# enxame rollout status --watch shop_web
enxame backup --output cluster.backup
enxame backup now
enxame backup check shop_db
enxame volume backup shop_db
enxame volume drill shop_db
enxame volume get shop_db file -o got
# enxame volume backups shop_db --json | grep -om1 '"id": *"[^"]*' | sed 's/.*"//' > backup-id
enxame volume keep shop_db $(cat backup-id)
enxame volume restore shop_db --yes
enxame volume export shop_db -o db.tar
enxame volume import copy db.tar --node node-1 --yes
enxame volume rm copy --yes

enxame volume move shop_db --to node-2 --from node-1
enxame volume use shop_db --on node-2 --yes
# docker service update -d --label-add enxame.standby=10s shop_db; for _ in $(seq 60); do enxame volume ls --json | grep -q copiedAt && break; sleep 1; done
enxame volume promote shop_db --yes
# docker service rm shop_db
# enxame volume backups shop_db --json | grep -om1 '"id": *"[^"]*' | sed 's/.*"//' > backup-id
enxame backup rm --volume shop_db $(cat backup-id) --yes
enxame volume forget shop_db --yes
enxame backup target rm
enxame backup target set $PWD/second-target --quiet
enxame raft inspect $STATE/node-1/raft
echo one | docker secret create token -

docker secret rm token
echo one | docker config create settings -
docker config rm settings
docker network create -d overlay spare
docker network rm spare
docker service create -d --no-resolve-image --name spare enxame/demo:1
docker service scale -d spare=2
docker service rm spare
docker node update --label-add zone=a node-2
docker swarm update --task-history-limit 5
docker run --rm $BUSYBOX true
# docker run -d --init --name spare $BUSYBOX sleep 999
docker exec spare true
docker rm -f spare
printf 'FROM %s\\nRUN true\\n' $BUSYBOX | DOCKER_BUILDKIT=0 docker build -
RELEASE=last enxame deploy -f bulk.yaml --yes
enxame stack undo bulk --yes
# RELEASE=cancelled enxame deploy -f bulk.yaml --yes --detach
enxame stack cancel bulk
docker stack rm bulk`
  .trim()
  .split('\n');

const needsServers = 'needs servers';
const startsNodes = 'starts or stops nodes';

/** The commands that have no step, with the reason. */
export const untimedCommands: Readonly<Record<string, string>> = {
  'enxame up': needsServers,
  'enxame upgrade': needsServers,
  'enxame machine rm': needsServers,
  'enxame migrate': needsServers,
  'enxame restore': startsNodes,
  'enxame start': startsNodes,
  'enxame dev up': startsNodes,
  'enxame dev down': startsNodes,
  'enxame daemon': startsNodes,
  'enxame sweep': startsNodes,
  'enxame volume cancel': 'needs a transfer that lasts',
  'enxame forward': 'runs until it is stopped',
  'enxame gateway retry': 'needs a certificate authority',
};
