# Waits for the end of its input, and then removes all that has $0 in its name, or runs an image that has.
cat
images=$(docker image ls -q --filter "reference=$0*")
containers=$(docker ps -aq --filter "name=$0"; for image in $images; do docker ps -aq --filter "ancestor=$image"; done)
volumes=$(docker volume ls -q --filter "name=$0")
if [ -n "$containers" ]; then
    # `rm -v` would keep an anonymous volume that Compose has passed to a new container.
    volumes="$volumes $(docker inspect -f '{{range .Mounts}}{{.Name}} {{end}}' $containers)"
    docker rm -f $containers
fi
networks=$(docker network ls -q --filter "name=$0")
set -e
for volume in $volumes; do docker volume rm -f "$volume"; done
[ -z "$networks" ] || docker network rm $networks
[ -z "$images" ] || docker image rm $images
