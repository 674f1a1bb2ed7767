# The part of run.sh about the chart's backup jobs, audit exporter and rotation. rclone serves S3 beside the control plane.

# authority NAME makes NAME-ca.crt, and with it NAME.crt and NAME.key for the address of the control plane.
authority() {
	local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2)
	"${new[@]}" -subj "/CN=$1" -keyout "$1-ca.key" -out "$1-ca.crt"
	"${new[@]}" -subj /CN=s3 -keyout "$1.key" -out "$1.crt" -CA "$1-ca.crt" -CAkey "$1-ca.key" -addext subjectAltName=IP:10.99.0.1
} 2>/dev/null

# s3 AUTHORITY PORT serves the folder buckets until the power is cut, and makes a Secret with its AWS_ variables.
s3() {
	inside env -i "$K8S/bin/rclone" serve s3 buckets --config "" --addr "10.99.0.1:$2" --auth-key test,secret \
		--cert "$1.crt" --key "$1.key" >"s3-$1.log" 2>&1 &
	within 60 inside curl -sS --noproxy '*' --cacert "$1-ca.crt" "https://10.99.0.1:$2"
	cat >"$1.env" <<-EOF
		AWS_ENDPOINT_URL_S3=https://10.99.0.1:$2
		AWS_REGION=us-east-1
		AWS_ACCESS_KEY_ID=test
		AWS_SECRET_ACCESS_KEY=secret
		AWS_EC2_METADATA_DISABLED=true
	EOF
	kubectl create secret generic "$1" --from-env-file="$1.env"
}

token() { DSV_ADMIN_TOKEN_FILE=prod/admin.token dsvctl token create --name "$1" --out "$1.token" "${@:2}"; }
logged() { kubectl logs "$1" | grep -F "$2"; }

start_jobs() {
	mkdir -p buckets/site-{a,b,c,d}
	authority private
	s3 public 9001
	s3 private 9002
	kubectl create secret generic private-ca --from-file=ca.crt=private-ca.crt
	token backup --verb backup
	kubectl create secret generic dsv-backup --from-file=token=backup.token --from-file=prod/people/cluster.yaml
	token audit --prefix / --verb audit
	kubectl create secret generic prod-audit --from-file=token=audit.token --from-file=prod/ca/ca.crt
	token rotate --prefix shop --prefix rotation/shop --verb read,create,update,history,audit
	echo 'secrets: {"shop/prod:COOKIE_KEY": {every: 90d, random: {}}}' >rotate.yaml
	kubectl create secret generic prod-rotate --from-file=token=rotate.token --from-file=prod/ca/ca.crt --from-file=rotate.yaml
	volumes 0
	cat >jobs.yaml <<-EOF
		auditExport: {secret: prod-audit}
		rotation: {secret: prod-rotate, schedule: "* * * * *"}
		backup:
		  schedule: "0 2 * * *" # Each run then takes a backup, as back_up expects.
		  nodes:
		    n1: {out: "s3://site-a/dsv", envSecret: public}
		    n2: {out: "s3://site-b/dsv", envSecret: private, caSecret: private-ca}
		    n3: {out: "s3://site-c/dsv", envSecret: private}
		    n4: {out: "s3://site-d/dsv", envSecret: public}
	EOF
	chart -f jobs.yaml
}

# back_up NODE JOB runs the node's CronJob now, and waits for its success.
back_up() {
	kubectl create job "$2" --from="cronjob/prod-backup-$1"
	kubectl wait --for=condition=Complete "job/$2" --timeout=180s
}

check_jobs() {
	start_jobs
	step "a backup job reaches S3 with the image's trust store, and the next one is incremental"
	back_up n1 full
	printf first | dsvctl secret create BEFORE_RESTART -
	back_up n1 incremental
	dsvctl backup verify buckets/site-a/dsv/*.until-*.dsvbackup --cluster prod/people/cluster.yaml

	step "a private CA counts only with caSecret"
	back_up n2 private
	dsvctl backup verify buckets/site-b/dsv/*.dsvbackup --cluster prod/people/cluster.yaml
	kubectl create job untrusted --from=cronjob/prod-backup-n3
	within 120 logged job/untrusted "unknown authority"
	kubectl delete job full incremental private untrusted --ignore-not-found

	step "the exporter's next pod goes on from the cursor"
	within 120 logged prod-audit-export-0 DB_PASSWORD
	within 120 logged prod-audit-export-0 BEFORE_RESTART
	kubectl delete pod prod-audit-export-0
	printf second | dsvctl secret create AFTER_RESTART -
	within 120 logged prod-audit-export-0 AFTER_RESTART
	[ -z "$(logged prod-audit-export-0 DB_PASSWORD || true)" ]

	step "rotation runs on its schedule"
	within 180 dsvctl secret get shop/prod:COOKIE_KEY
	chart
	within 120 eval '[ "$(pods | wc -l)" = 8 ]'
}
